package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Ask reads the status of the daemon that serves it at an address.
func Ask(ctx context.Context, client *http.Client, address string) (Status, error) {
	body, err := fetch(ctx, client, address, "/status")
	if err != nil {
		return Status{}, err
	}
	var s Status
	if err := json.Unmarshal(body, &s); err != nil {
		return Status{}, fmt.Errorf("the response is not a status: %w", err)
	}
	if s.API != API {
		return Status{}, fmt.Errorf("the response is not a status of version %d", API)
	}
	return s, nil
}

// fetch returns the response of the daemon at an address.
func fetch(ctx context.Context, client *http.Client, address, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := effects.ReadAtMost(response.Body, 4<<20)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("unexpected response %s: %.200q", response.Status, body)
	}
	return body, err
}

// CopyList is the response of /copies.
type CopyList struct {
	// The data directories on this instance.
	Copies []dataCopy `json:"copies"`
}

// dataCopy is a [states.DataCopy].
type dataCopy struct {
	// The name of a directory in `kept/` or `set-aside/`, or empty for the one in use.
	Name string `json:"name"`
	// The ID of the cluster that the data belongs to.
	Cluster string `json:"cluster"`
	// The Raft term at the end of its write-ahead log, or 0 if the log cannot be read.
	Term uint64 `json:"term"`
	// The Raft index at the end of its write-ahead log, or 0 if the log cannot be read.
	Index uint64 `json:"index"`
	// The revision of its database. Only the kept data of a replaced cluster has it.
	Revision int64 `json:"revision,omitempty"`
}

// CopyListOf returns the response for data directories.
func CopyListOf(copies []states.DataCopy) CopyList {
	list := CopyList{Copies: []dataCopy{}}
	for _, d := range copies {
		list.Copies = append(list.Copies, dataCopy{d.Name, strconv.FormatUint(d.Cluster, 16), d.End.Term, d.End.Index, d.Revision})
	}
	return list
}

// AskCopies returns the data directories of the instance whose daemon serves its status at an
// address.
func AskCopies(ctx context.Context, client *http.Client, address string) ([]states.DataCopy, error) {
	body, err := fetch(ctx, client, address, "/copies")
	if err != nil {
		return nil, err
	}
	var list CopyList
	if json.Unmarshal(body, &list) != nil || list.Copies == nil {
		return nil, errors.New("the response is not a list of data directories")
	}
	var copies []states.DataCopy
	for _, c := range list.Copies {
		cluster, err := strconv.ParseUint(c.Cluster, 16, 64)
		if err != nil {
			return nil, fmt.Errorf("the response has an invalid cluster ID: %w", err)
		}
		copies = append(copies, states.DataCopy{Cluster: cluster, Name: c.Name, End: states.LogEnd{Term: c.Term, Index: c.Index}, Revision: c.Revision})
	}
	return copies, nil
}
