package profile

import (
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

// kind is a table format, recognised by its columns.
type kind struct {
	columns []string
	add     func(p *Operators, r *table.Row)
}

// kinds lists the formats allowed in an operator folder. Times are in µs per layer, except that the
// latency column is in ms.
var kinds = append(slices.Clone(kernelKinds), []kind{
	{[]string{"prefill_chunk", "kv_prefill", "n_decode", "kv_decode", "time_us"}, addAttention},
	{[]string{"n", "pc", "kp", "kv_mean", "kv_big", "t_mean_us", "t_max_us", "t_skew_us"}, addSkew},
	{[]string{"tokens", "activated_experts", "time_us"}, addExperts},
	{[]string{"layer", "tokens", "time_us"}, func(p *Operators, r *table.Row) { addLayer(p, r, "tokens") }},
	{[]string{"layer", "sequences", "time_us"}, func(p *Operators, r *table.Row) { addLayer(p, r, "sequences") }},
}...)

// kernelKinds give the kernel shape in every row, so they do not depend on a deployment.
var kernelKinds = []kind{
	{[]string{"gemm_dtype", "m", "n", "k", "latency"}, addProduct},
	{[]string{"op_name", "batch_size", "isl", "step", "num_heads", "num_key_value_heads", "head_dim", "kv_cache_dtype", "latency"}, addKernel},
}

// ReadOperators reads all .csv, .csv.gz and .parquet files in a folder. It counts and drops rows that
// exceed the GPU's peak. A file with unknown columns is an error.
func ReadOperators(folder string, d *work.Deployment, g *hardware.GPU) (*Operators, error) {
	var paths []string
	hasCSV := map[string]bool{}       // by name without extension; x.csv is listed before its copy x.parquet
	files, _ := input.ReadDir(folder) // a folder that cannot be read has no tables
	for _, f := range files {
		name := strings.TrimSuffix(strings.ToLower(f.Name()), ".gz")
		stem, isParquet := strings.CutSuffix(name, ".parquet")
		isTable := strings.HasSuffix(name, ".csv") || isParquet && !hasCSV[stem]
		if f.Name()[0] != '.' && isTable {
			paths = append(paths, filepath.Join(folder, f.Name()))
			hasCSV[strings.TrimSuffix(name, ".csv")] = true
		}
	}
	slices.Sort(paths)
	if len(paths) == 0 {
		return nil, usererr.New("the folder %s holds no .csv files", folder).Remedy("Give a folder with tables of measured operators.")
	}
	p := newOperators(d, g)
	for _, path := range paths {
		f, err := input.Open(path)
		if err != nil {
			return nil, err
		}
		err = p.read(path, f, kinds)
		f.Close()
		if err != nil {
			return nil, err
		}
	}
	return p, nil
}

// ReadKernels reads one table of GEMM or attention kernels.
func ReadKernels(file string, r io.Reader, g *hardware.GPU) (*Operators, error) {
	p := newOperators(nil, g)
	return p, p.read(file, r, kernelKinds)
}

func newOperators(d *work.Deployment, g *hardware.GPU) *Operators {
	return &Operators{d: d, gpu: g, layers: map[string]*Table{}, products: map[string]*Sites{}, kernels: map[kernelKey]*Sites{}}
}

// read reads a table in any of the given formats.
func (p *Operators) read(file string, r io.Reader, kinds []kind) error {
	t, err := table.Read(file, r)
	if err != nil {
		return err
	}
	for _, k := range kinds {
		if slices.ContainsFunc(k.columns, func(c string) bool { return !t.Has(c) }) {
			continue
		}
		if t.Len() == 0 {
			return usererr.New("%s has only a header", file).Remedy("Add the measured rows, or remove the file.")
		}
		for row := range t.Rows() {
			p.Rows++
			k.add(p, row)
		}
		return t.Err()
	}
	var known []string
	for _, k := range kinds {
		known = append(known, strings.Join(k.columns, ","))
	}
	return usererr.New("the columns %s match no kind of operator table", strings.Join(t.ShownHeader(), ",")).At(file).
		Remedy("Use one of these headers: %s", strings.Join(known, "; "))
}

// addLayer adds one part of a layer. GEMMs extrapolate with their speed-of-light time, other parts
// in proportion to their size.
func addLayer(p *Operators, r *table.Row, column string) {
	name, size := r.Text("layer"), r.Number(column)
	if !slices.Contains(order, name) {
		r.Fail("layer", name, "one of "+strings.Join(order, ", "))
		return
	}
	if p.layers[name] == nil {
		t := NewTable(Linear)
		t.Light = func(point []float64) float64 {
			if us := p.peakUs(name, point[0]); us > 0 {
				return us
			}
			return point[0]
		}
		p.layers[name] = t
	}
	if us := r.Number("time_us"); us >= p.peakUs(name, size) {
		p.layers[name].Add([]float64{size}, us)
	} else {
		p.Rejected++
	}
}

// peakUs returns the speed-of-light time of a part that is a GEMM, otherwise 0.
func (p *Operators) peakUs(part string, size float64) float64 {
	ops := p.d.TokenOps(size, nil)
	if part == "lm_head" {
		ops = p.d.HeadOps(size, nil)
	}
	for i := range ops {
		if o := &ops[i]; o.Class == work.GEMM && len(parts[o.Name]) == 1 && parts[o.Name][part] == 1 {
			return limit(o, p.gpu)
		}
	}
	return 0
}

// addAttention adds the attention of a pass.
func addAttention(p *Operators, r *table.Row) {
	if p.attention == nil {
		p.attention = NewTable(Quadratic, Linear, Linear, Linear)
		p.attention.Light = p.attentionPeakUs
	}
	point := []float64{r.Number("prefill_chunk"), r.Number("kv_prefill"), r.Number("n_decode"), r.Number("kv_decode")}
	if us := r.Number("time_us"); us >= p.attentionPeakUs(point) {
		p.attention.Add(point, us)
	} else {
		p.Rejected++
	}
}

// minSkew is the smallest usable relative gap between t_mean_us and t_max_us. Below it, the
// position of t_skew_us between them is noise.
const minSkew = 0.1

// addSkew adds a measurement of unequal decodes. The pass has pc prefill tokens after kp cached
// ones, and n decodes with mean context kv_mean and maximum kv_big. The three times are for all
// decodes at the mean, all at the maximum, and the actual mix.
func addSkew(p *Operators, r *table.Row) {
	mean := r.Optional("t_mean_us")
	longest := r.Optional("t_max_us")
	mixed := r.Optional("t_skew_us")
	size := r.Number("kv_big")
	if mixed == 0 || longest < (1+minSkew)*mean || size <= 0 {
		return
	}
	if p.skew == nil {
		p.skew = NewTable(Linear, Linear, Linear, Linear, Linear)
	}
	way := (mixed - mean) / (longest - mean)
	p.skew.Add([]float64{r.Number("pc"), r.Number("kp"), r.Number("n"), r.Number("kv_mean") / size, size}, max(0, min(1, way)))
}

// attentionPeakUs returns the per-layer speed-of-light time of prefill plus decode attention.
func (p *Operators) attentionPeakUs(point []float64) float64 {
	s := work.Sums{
		PrefillNew: point[0], PrefillBefore: point[1], DecodeSeqs: point[2],
		DecodeNew: point[2], DecodeContext: point[2] * (point[3] + 1),
	}
	if point[0] > 0 {
		s.PrefillSeqs = 1
		s.PrefillPairs = float64(point[0]*point[1]) + float64(point[0]*(point[0]+1)/2)
	}
	us := 0.0
	for _, o := range p.d.AttentionOps(&s, nil) {
		us += limit(&o, p.gpu)
	}
	return us
}

// addExperts adds an expert layer.
func addExperts(p *Operators, r *table.Row) {
	if p.experts == nil {
		p.experts = NewTable(Linear, Linear)
		p.experts.Light = func(point []float64) float64 {
			o := p.d.ExpertLayer(point[0]*float64(p.d.Model.Routed().TopK), point[1])
			return limit(&o, p.gpu)
		}
	}
	if p.d.Model.Routed() == nil {
		r.Fail("activated_experts", r.Text("activated_experts"), "absent, since "+p.d.Model.Name+" has no experts")
		return
	}
	point := []float64{r.Number("tokens"), r.Number("activated_experts")}
	if us := r.Number("time_us"); us >= p.experts.Light(point) {
		p.experts.Add(point, us)
	} else {
		p.Rejected++
	}
}

// addProduct adds a matrix product of any shape.
func addProduct(p *Operators, r *table.Row) {
	f, err := precision.Find(r.Text("gemm_dtype"))
	if err != nil {
		r.Fail("gemm_dtype", r.Text("gemm_dtype"), "a number format")
		return
	}
	if p.products[f.Name] == nil {
		p.products[f.Name] = NewProducts(f, p.gpu)
	}
	size, rows := Size{r.Number("n"), r.Number("k")}, r.Number("m")
	if min(size[0], size[1], rows) < 1 {
		r.Fail("m", r.Text("m"), "at least 1, like n and k")
		return
	}
	p.addSite(p.products[f.Name], size, rows, r)
}

// addSite adds a measured kernel with the latency of a row.
func (p *Operators) addSite(s *Sites, size Size, length float64, r *table.Row) {
	if us := r.Number("latency") * 1e3; us >= s.peakUs(size, length) {
		s.Add(size, length, us)
	} else {
		p.Rejected++
	}
}
