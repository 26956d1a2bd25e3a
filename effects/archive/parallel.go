package archive

import (
	"cmp"
	"sync"
)

// mostListings is how many folders are read at once. Each restore adds one to an archive.
const mostListings = 16

// requestEach returns the result for each item, or the first error in their order. With little data,
// a command mostly waits for responses.
func requestEach[T, R any](store Store, items []T, request func(T) (R, error)) ([]R, error) {
	results, failures := make([]R, len(items)), make([]error, len(items))
	for first := 0; first < len(items); first += mostListings {
		var group sync.WaitGroup
		for i := first; i < min(first+mostListings, len(items)); i++ {
			if !store.IsSequential() {
				group.Go(func() { results[i], failures[i] = request(items[i]) })
			} else if results[i], failures[i] = request(items[i]); failures[i] != nil {
				break
			}
		}
		group.Wait()
		if err := cmp.Or(failures...); err != nil {
			return nil, err
		}
	}
	return results, nil
}
