package manifest

import "github.com/reprise-sim/reprise/internal/base/lists"

// SelectedGPUs returns the GPU types on which the files place their servers, including unrelated ones. Unlike [Read], it
// interprets no command, and so opens no file that the files name.
func SelectedGPUs(files []File) (gpus []string, err error) {
	source, err := newSource(files)
	if err != nil {
		return nil, err
	}
	set, err := readObjects(source)
	if err != nil {
		return nil, err
	}

	for _, mapping := range set.findMappings(mayStartServer) {
		if gpu := (&container{nestedMapping: mapping}).selectedGPU().gpu; gpu != "" {
			gpus = lists.AppendMissing(gpus, gpu)
		}
	}
	return gpus, nil
}
