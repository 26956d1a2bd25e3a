package archive

import (
	"context"
	"errors"
	"fmt"
)

// ErrIncomplete means that the archive shows writes which cannot be restored from it.
var ErrIncomplete = errors.New("the archive is incomplete")

// lack describes data that the result of a plan will not have.
type lack struct {
	folder, text string // the folder that shows the lack, and a sentence for the operator
	awaited      bool   // a later cluster's snapshot is missing, and may still be replicated
}

// Missing returns what the result of a plan is known to lack, as sentences. Whoever uses a plan
// passes them on to the operator.
func (p *Plan) Missing() (list []string) {
	for _, l := range p.lacks() {
		list = append(list, l.text)
	}
	return list
}

// NoteMissing stores a notice for each folder that has something of [Plan.Missing]. The daemons
// report it until an operator dismisses it.
func (p *Plan) NoteMissing(ctx context.Context, store Store) error {
	for _, l := range p.lacks() {
		if err := NoteFolder(ctx, store, l.folder, errors.New(l.text)); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) lacks() (list []lack) {
	own := func(format string, args ...any) {
		list = append(list, lack{folder: p.Folder, text: fmt.Sprintf(format, args...)})
	}
	if p.Bypassed != "" {
		own("%s; the keys are exact without it, and users and roles are as of %s UTC", p.Bypassed, utc(p.Base.Time))
	}
	if p.stoppedBy != nil {
		own("%v; the writes after revision %d of %s UTC are not restored", p.stoppedBy, p.Revision, utc(p.Time))
	}
	if p.Gap {
		own("the archive is missing writes made after %s UTC", utc(p.Time))
	}
	return append(list, p.elsewhere...)
}
