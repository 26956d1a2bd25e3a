package archive

import (
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
)

// isFolder reports whether a name begins with the ID of a cluster.
func isFolder(name string) bool {
	id, _, _ := strings.Cut(name, "-")
	_, err := strconv.ParseUint(id, 16, 64)
	return err == nil
}

// IsObject reports whether a name below an archive's prefix is one that the archive uses.
func IsObject(name string) bool {
	if strings.HasPrefix(name, accessCopiesDir) || strings.HasPrefix(name, removalsDir) {
		return true
	}
	switch parts := strings.Split(name, "/"); len(parts) {
	case 1:
		return name == checkName
	case 2:
		isNote := strings.HasSuffix(name, folderSuffix) || strings.HasSuffix(name, dismissedSuffix)
		isCopy := strings.HasSuffix(name, copySuffix)
		return parts[0]+"/" == noticesDir && (isNote || isCopy) || parts[0]+"/" == copiesDir && isCopy
	case 3:
		if strings.HasPrefix(name, memberVolumesDir) || strings.HasPrefix(name, volumeCopiesDir) {
			return true
		}
		isHistory := slices.Contains([]string{keptDir, hourlyDir, eventsDir, verifiedDir, finalDir}, parts[0]+"/")
		return isHistory && isFolder(parts[1]) || strings.HasPrefix(name, uploadsDir) || parts[0] == "trust" && strings.HasSuffix(name, ".json")
	}
	return false
}

// uploadsDir is below [hourlyDir], so that the bucket's rule for that deletes an upload after a week.
const uploadsDir = hourlyDir + "uploaded/"

// UploadName returns the name under which an operator stores a snapshot file with this checksum, for
// an instance to restore it.
func UploadName(checksum []byte) string { return uploadsDir + hex.EncodeToString(checksum) }
