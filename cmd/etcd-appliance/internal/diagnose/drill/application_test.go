package drill

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
)

func TestApplication_CountsEachLostWriteOnce(t *testing.T) {
	m := &member{written: &sync.Map{}, wrong: map[string]string{"/app/00000001": "", "/app/00000002": "other"}}
	a := NewApplication(m.serve(t), "/app/", nil)
	defer a.Close()
	for range 3 {
		if err := a.client.awaitWrite(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	read := func(path string) (r writelog.Reading) {
		response := httptest.NewRecorder()
		a.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, nil))
		if err := json.Unmarshal(response.Body.Bytes(), &r); err != nil {
			t.Fatalf("%v: %s", err, response.Body)
		}
		return r
	}
	first := read("/first")
	if first.Lost != 2 || first.FirstLost != 1 || first.Acked < 4 || first.Wait == 0 {
		t.Errorf("got %+v, want the second and third write lost", first)
	}
	if next := read("/next"); next.Lost != 0 || next.Acked <= first.Acked {
		t.Errorf("got %+v after %+v, want more writes and no new loss", next, first)
	}
	if again := read("/first"); again != first {
		t.Errorf("a repeated request gets %+v, want %+v", again, first)
	}
}
