package assemble

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
)

// Licenses returns the files that accompany each distributed program. They are at the top of the checkout and of the image.
func Licenses() []string { return []string{"LICENSE", "THIRD_PARTY_NOTICES"} }

// Files returns the result of Programs together with the licenses, for an image that leaves this machine.
func Files(ctx context.Context, source Source) (map[string][]byte, error) {
	files, err := Programs(ctx, source)
	if err != nil {
		return nil, err
	}
	return files, AddLicenses(files, source.Dir)
}

// AddLicenses adds the licenses of a checkout to the files of an image.
func AddLicenses(files map[string][]byte, checkout string) (err error) {
	for _, name := range Licenses() {
		if files["/"+name], err = os.ReadFile(filepath.Join(checkout, name)); err != nil {
			return fmt.Errorf("reading the licenses: %w", err)
		}
	}
	return nil
}
