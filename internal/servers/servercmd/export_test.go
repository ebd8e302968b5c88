package servercmd

// Row is a flag of a table that may change a result.
type Row struct {
	Name, Values       string
	IsToggle, IsNumber bool
}

// RowsOf lists the rows of an engine.
func RowsOf(engine string) (rows []Row) {
	for _, f := range serverNamed(engine).flags {
		isRetired := f.exact && engine == "vllm"
		if !f.harmless && !isRetired && f.name() != serverNamed(engine).model {
			rows = append(rows, Row{Name: f.name(), Values: f.values, IsToggle: f.kind == toggle, IsNumber: f.kind == number})
		}
	}
	return rows
}
