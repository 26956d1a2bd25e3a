package archive

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

func TestCheckFile_AcceptsOnlyExactData(t *testing.T) {
	original := manyChanges(t)
	whole, _ := os.ReadFile(original)
	want, path := values(t, original), filepath.Join(t.TempDir(), "db")
	check := func(data []byte) (bool, error) {
		os.WriteFile(path, data, 0o600)
		return CheckFile(path)
	}
	bare := whole[:len(whole)-sha256.Size]
	for _, data := range [][]byte{whole, bare} {
		if has, err := check(data); err != nil || has != (len(data) == len(whole)) {
			t.Fatalf("an intact file: checksum %t, %v", has, err)
		}
	}
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		size := random.IntN(len(bare))
		size -= size % []int{1, 32, 512, 4096}[seed%4]
		if _, err := check(whole[:size]); err == nil && !maps.Equal(values(t, path), want) { // the end of a file can be unused
			t.Errorf("the first %d bytes are accepted", size)
		}
		flipped := slices.Clone(whole)
		flipped[size-size%4096+random.IntN(100)] ^= 1 << random.IntN(8) // pages start with their structure
		if _, err := check(flipped); err == nil {
			t.Errorf("seed %d: a flipped bit is accepted", seed)
		}
		if _, err := check(flipped[:len(bare)]); err == nil {
			values(t, path) // fails unless every record can be read
		}
	}
}

func TestCheckFile_RefusesCycleOfPages(t *testing.T) {
	path, root := manyChanges(t), uint64(0)
	viewFile(path, func(tx *bolt.Tx) error { root = uint64(tx.Bucket(keyBucket).Root()); return nil })
	data, _ := os.ReadFile(path)
	binary.NativeEndian.PutUint64(data[int(root)*os.Getpagesize()+24:], root)
	os.WriteFile(path, data[:len(data)-sha256.Size], 0o600)
	if _, err := CheckFile(path); !strings.Contains(fmt.Sprint(err), "reference to page") {
		t.Error(err)
	}
}

func TestListsOneMember(t *testing.T) {
	path := manyChanges(t)
	for members := range 3 {
		if got := ListsOneMember(path); got != (members == 1) {
			t.Errorf("%d members: %t", members, got)
		}
		edit(t, path, func(tx *bolt.Tx) error {
			b, _ := tx.CreateBucketIfNotExists(membersBucket)
			return b.Put([]byte{byte(members)}, []byte("{}"))
		})
	}
}

func TestDropHistory_KeepsOnlyLiveKeys(t *testing.T) {
	e := &fakeEtcd{t: t, auth: 3, changed: make(chan struct{})}
	e.put("old", "deleted", "kept")
	e.commit(&mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("deleted")}})
	for i := range int64(250) {
		e.put(strings.Repeat(number(1000+i), 20_000), number(i%50)) // more than one transaction
	}
	d, err := e.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer d.File.Close()
	path := d.File.(namedFile).Name()
	want := values(t, path)
	delete(want, "deleted")
	if err := DropHistory(path, 1<<30); err != nil {
		t.Fatal(err)
	}
	size, _ := FileSize(path)
	after, err := Inspect(path, 0)
	if err != nil || size > 6e6 || after.Revision != d.Revision || after.AuthRevision != 3 || !maps.Equal(values(t, path), want) {
		t.Errorf("5 MB of keys take %d bytes, or differ: %+v, %v", size, after, err)
	}
}

func TestBuild_LeavesOutRevokedLeases(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.etcd.leases = map[int64]int64{1: 60} // without a key
		b.write(3, 0)
		_, stop := b.run()
		time.Sleep(time.Second)
		b.attach("a", 2, 60)
		b.attach("b", 3, 60)
		b.revoke(2, "a")
		stop()
		edit(t, b.restored(), func(tx *bolt.Tx) error {
			for id, want := range map[int64]bool{1: true, 2: false, 3: true} {
				if exists := tx.Bucket(leaseBucket).Get(leaseKey(id)) != nil; exists != want {
					t.Errorf("lease %d exists: %t", id, exists)
				}
			}
			return nil
		})
	})
}

func TestCompareKeys_AgreesWithComparisonOfLists(t *testing.T) {
	path := manyChanges(t)
	then, err := ReadKeys(path, "a")
	if err != nil {
		t.Fatal(err)
	}
	compare := func(read func(func(*mvccpb.KeyValue) bool) error, each func(Difference) error) error {
		return ViewKeys(path, func(key string) bool { return strings.HasPrefix(key, "a") }, func(old *FileKeys) error {
			return CompareKeys(old, read, func(d Difference, _ int) error { return each(d) })
		})
	}
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var now []*mvccpb.KeyValue
		for _, kv := range then { // unchanged, changed, replaced by another key, or deleted
			now = append(now, [][]*mvccpb.KeyValue{{kv}, {{Key: kv.Key}}, {{Key: append(slices.Clone(kv.Key), 0)}}, nil}[random.IntN(4)]...)
		}
		var got []Difference
		read := func(each func(*mvccpb.KeyValue) bool) error { slices.Values(now)(each); return nil }
		err := compare(read, func(d Difference) error { got = append(got, d); return nil })
		if want := compareLists(now, then); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("seed %d: %v\n%v, want\n%v", seed, err, got, want)
		}
	}
	// Keys that could not be read must not look deleted.
	err = compare(func(func(*mvccpb.KeyValue) bool) error { return errDown }, func(d Difference) error { t.Error(d); return nil })
	if err == nil {
		t.Error("a failed read is no error")
	}
}

func TestCheckFile_RefusesSmallBucketThatIsItsOwnChild(t *testing.T) {
	const name = "a small bucket"
	path := filepath.Join(t.TempDir(), "db")
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	db.Update(func(tx *bolt.Tx) error {
		tx.CreateBucket(keyBucket)
		_, err := tx.CreateBucket([]byte(name))
		return err
	})
	db.Close()
	data, _ := os.ReadFile(path)
	_, after, _ := strings.Cut(string(data), name)
	data[len(data)-len(after)+24] = 1 // the flags of its page
	os.WriteFile(path, data, 0o600)
	if _, err := CheckFile(path); !strings.Contains(fmt.Sprint(err), "small bucket") {
		t.Error(err)
	}
}

// An input is a list of changes to a database without a checksum: page, position and new byte.
func FuzzCheckFile(f *testing.F) {
	f.Add([]byte{4, 8, 1})
	f.Add([]byte{5, 10, 0, 6, 20, 255})
	var whole []byte
	path := filepath.Join(f.TempDir(), "db")
	f.Fuzz(func(t *testing.T, changes []byte) {
		if whole == nil {
			whole, _ = os.ReadFile(manyChanges(t))
		}
		data := slices.Clone(whole[:len(whole)-sha256.Size])
		for ; len(changes) >= 3; changes = changes[3:] {
			data[(int(changes[0])*4096+int(changes[1]))%len(data)] = changes[2]
		}
		os.WriteFile(path, data, 0o600)
		if _, err := CheckFile(path); err != nil {
			return
		}
		_, err := Inspect(path, 0)
		if err == nil {
			err = ChangeInPlace(path, path+".out", func(small string) error { return os.Rename(small, path+".out") })
		}
		if err == nil {
			_, err = CheckFile(path + ".out")
		}
		if err != nil {
			t.Error("the file was accepted, and cannot be restored: ", err)
		}
	})
}

// A refusal of an intact database would block a recovery.
func TestCheckFile_AcceptsWhatBboltWrites(t *testing.T) {
	for seed := range uint64(6) {
		random, path := rand.New(rand.NewPCG(seed, 0)), filepath.Join(t.TempDir(), "db")
		for round := range 30 {
			db, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: seed%2 == 0})
			if err != nil {
				t.Fatal(err)
			}
			db.Update(func(tx *bolt.Tx) error {
				tx.CreateBucketIfNotExists(keyBucket)
				b, _ := tx.CreateBucketIfNotExists(leaseBucket)
				from, step, deletes := random.IntN(3000), 1+random.IntN(2), random.IntN(2) == 0
				for i := range random.IntN(3000) {
					if key := fmt.Appendf(nil, "%0100d", (from+i*step)%3000); deletes {
						b.Delete(key)
					} else {
						b.Put(key, make([]byte, 1<<random.IntN(13)))
					}
				}
				return nil
			})
			db.Close()
			if _, err := CheckFile(path); err != nil {
				t.Fatalf("seed %d, round %d: %v", seed, round, err)
			}
		}
	}
}
