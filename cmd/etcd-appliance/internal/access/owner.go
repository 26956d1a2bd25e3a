package access

import (
	"errors"
	"os/user"
	"strconv"
	"strings"
)

// lookUpOwner returns -1 for what is to stay.
func lookUpOwner(owner string) (uid, gid int, err error) {
	if owner == "" {
		return -1, -1, nil
	}
	name, groupName, hasGroup := strings.Cut(owner, ":")
	u, err := user.Lookup(name)
	if _, notNumber := strconv.Atoi(name); err != nil && notNumber == nil { // a container's user has no entry here
		u, err = &user.User{Uid: name, Gid: name}, nil
	}
	if err != nil {
		return 0, 0, err
	}
	if _, notNumber := strconv.Atoi(groupName); notNumber == nil {
		u.Gid = groupName
	} else if hasGroup {
		group, err := user.LookupGroup(groupName)
		if err != nil {
			return 0, 0, err
		}
		u.Gid = group.Gid
	}
	uid, uidErr := strconv.Atoi(u.Uid)
	gid, gidErr := strconv.Atoi(u.Gid)
	return uid, gid, errors.Join(uidErr, gidErr)
}
