package measurement

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/imagesize"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// Images describes the images of each request of a benchmark. Zero values are unknown.
type Images struct {
	Count  int
	Tokens int // of all images of a request together
	// Rule gives the tokens of an image. It is nil if the servers take no images,
	// or the user has said that there are none.
	Rule func(width, height int) int

	inDataSet         bool           // the benchmark's data set has images
	onlyText          bool           // the data set is known to have no images
	randomFlags       string         // see randomMediaKey
	textTokens        float64        // of a prompt of random-mm
	size              imagesize.Size // of each image, by the benchmark's settings
	excludedFromInput bool           // the stated input length is known to lack the images' tokens
}

// sizedImages returns the images that a benchmark's settings state. An impossible number or size stays unknown.
func sizedImages(count, width, height int) Images {
	size, valid := imagesize.Parse(fmt.Sprintf("%dx%d", width, height))
	if !valid || count == 0 || count > imagesize.MaxImages {
		return Images{inDataSet: count > 0}
	}
	return Images{Count: count, size: size, inDataSet: true}
}

// imagesOfGuideLLM reads SyntheticImageDataArgs. For any other data set, the metrics tell only whether it has images.
func imagesOfGuideLLM(benchmark, report gjson.Result) Images {
	sources := report.Get(`config.spec.data.#(kind=="synthetic_image")#`).Array()
	if len(sources) != 1 {
		return Images{
			inDataSet: len(sources) > 0 || positiveNumber(benchmark, "metrics.image.pixels.input.successful.mean") > 0,
		}
	}
	return sizedImages(
		cmp.Or(positiveInt(sources[0], "images_per_request"), 1),
		positiveInt(sources[0], "width"),
		positiveInt(sources[0], "height"),
	)
}

// HasImages reports whether some requests of the load have images.
func (l *Load) HasImages() bool {
	return slices.ContainsFunc(l.Parts, func(p Part) bool { return p.Trace.Report().ImageCalls > 0 })
}

// imagesOfServingBenchmark reads SGLang's vision tokens, which are part of the input. Only the benchmark's
// arguments count the images. vLLM's results state neither.
func imagesOfServingBenchmark(v gjson.Result, completed int) (images Images) {
	images.Tokens = int(min(
		math.Round(positiveNumber(v, "total_input_vision_tokens")/float64(max(1, completed))), MaxCallTokens/2))
	name := dataSetOf(v)
	if images.Tokens > 0 && (name == "" || name == "image") {
		images.Count = positiveInt(v, "image_count")
		if v.Get("random_image_count").Bool() { // from 1 to that number
			images.Count = (1 + images.Count) / 2
		}
	}

	images.inDataSet = slices.Contains([]string{"image", "mmmu", "random-mm", "custom_mm", "custom_image"}, name)
	switch name {
	case "random", "random-ids", "sonnet", "burstgpt", "prefix_repetition", "generated-shared-prefix":
		images.onlyText = true
	case "hf":
		images.inDataSet = imageSets.MatchString(v.Get("dataset_path").Str + v.Get("hf_name").Str)
	case "random-mm":
		images.randomFlags = v.Get(randomMediaKey).Str
		images.textTokens = positiveNumber(v, "random_input_len")
	}
	return images
}

// randomMediaKey is the key under which a printed result stores the lines with the flags of vLLM's data set random-mm.
const randomMediaKey = "random_mm"

var (
	// imageSets matches the Hugging Face data sets with images that vLLM's benchmark reads (IS_MULTIMODAL).
	imageSets       = lazyregexp.New(`(?i)vision-?arena|llava-onevision|mmstar`)
	otherMediaSets  = lazyregexp.New(`(?i)^custom_audio|^hf .*(mmvu|speech|voxpopuli|tedlium|/ami$)`)
	randomMediaFlag = lazyregexp.New(`random.mm.(bucket|base)`)
	randomItems     = lazyregexp.New(`base.items.per.request[= ]([^ ,)]*)`)
	randomBucket    = lazyregexp.New(`\((\d{2,4}), ?(\d{2,4}), ?(\d+)\)"?: ?([\d.]+)`) // height, width, frames: weight
)

// readRandomFlags sets a request's mean number of images and image tokens from the flags of random-mm, unless the flags
// lack the sizes or ask for videos.
func (im *Images) readRandomFlags(rule func(width, height int) int) {
	items := int64(1)
	if match := randomItems.FindStringSubmatch(im.randomFlags); match != nil {
		items = gjson.Parse(match[1]).Int()
	}

	var tokens, weights float64
	for _, bucket := range randomBucket.FindAllStringSubmatch(im.randomFlags, -1) {
		weight := gjson.Parse(bucket[4]).Float()
		size, valid := imagesize.Parse(bucket[2] + "x" + bucket[1])
		if !valid || (bucket[3] != "1" && weight > 0) {
			return
		}
		tokens += float64(weight * float64(size.In(rule)))
		weights += weight
	}

	if tokens/weights > 0 && items > 0 && items <= imagesize.MaxImages {
		im.Count = cmp.Or(im.Count, int(items))
		im.Tokens = im.Count * int(math.Round(tokens/weights))
	}
}

// resolveImages completes the images of a result from what the user has stated, or else from the benchmark's settings.
// It adds the images' tokens to an input length that is known to lack them or is too short to include them, because
// older versions of vLLM's benchmark count only text.
func (r *benchmarkResult) resolveImages(userImages Images, load *Load) error {
	load.TakesImages = true
	images := &r.images
	images.Count = cmp.Or(userImages.Count, images.Count)
	switch {
	case images.Tokens > 0:
		return nil
	case images.onlyText:
		if userImages.Count > 0 || userImages.Tokens > 0 {
			load.Findings.AddAtMost(metrics.Note, "images",
				"The stated images do not apply to %s, whose data set has only text.", load.Name)
		}
		return nil
	case userImages.Tokens > 0:
		images.Count = max(1, images.Count)
		images.Tokens = userImages.Tokens / max(1, userImages.Count) * images.Count
	case userImages.Rule != nil && images.size.Width > 0:
		images.Tokens = images.Count * images.size.In(userImages.Rule)
	case userImages.Rule != nil:
		images.readRandomFlags(userImages.Rule)
	}

	// Decide whether the input length lacks the images' tokens, or else tell the user why those tokens are unknown.
	load.silentOnImages = !images.inDataSet
	switch {
	case images.Tokens > 0 && images.excludedFromInput:
		load.countsOnlyText = true
	case images.Tokens > 0:
		load.countsOnlyText = r.inputLen.mean <= float64(images.Tokens) ||
			r.inputLen.mean < images.textTokens+float64(images.Tokens/2)
	case userImages.Count > 0:
		return usererr.New("the file does not say how many tokens its images have").
			Advise("", "Add their size beside --images, such as --image-size 1280x720.")
	case images.size.Width > 0:
		load.Findings.Add("images",
			"The requests of %s have images, which the described servers do not encode%s.",
			load.Name, advice.On("latency.model_name", "give --model a vision model, without --images 0").Tail())
	case images.inDataSet:
		load.Findings.Add("images",
			"The requests of %s have images, which count as text because it does not describe them%s.",
			load.Name, advice.On("", "give --images and --image-size").Tail())
	}

	if load.countsOnlyText {
		r.inputLen.mean += float64(images.Tokens)
		r.inputLen.median = 0
		r.requests = slices.Clone(r.requests)
		for i := range r.requests {
			r.requests[i].inputTokens += int32(images.Tokens)
		}
	}
	return nil
}

// addImages gives the listed calls of a benchmark the images of its data set. Each turn adds new images to the prompt.
func (l *Load) addImages(calls []*trace.Task, result benchmarkResult, userImages Images) error {
	if !result.images.inDataSet {
		return nil
	}
	if err := result.resolveImages(userImages, l); err != nil || result.images.Tokens == 0 {
		return err
	}

	var cachedTokens, promptTokens float64
	for _, c := range calls {
		n := &c.Nodes[0]
		recorded := tasks.Recorded(n)
		if recorded == nil {
			continue
		}

		imageTokens := int32(min(int(n.Turn+1)*result.images.Tokens, MaxCallTokens))
		if l.countsOnlyText {
			if recorded.CachedTokens == n.InputTokens { // the trace reader has capped the hit at the text's length
				recorded.CachedTokens += imageTokens
			}
			n.InputTokens += imageTokens
		}

		n.Details.Images = (n.Turn + 1) * int32(result.images.Count)
		n.Details.ImageTokens = min(imageTokens, n.InputTokens)
		cachedTokens += float64(recorded.CachedTokens)
		promptTokens += float64(n.InputTokens)
	}
	l.Cached = cmp.Or(cachedTokens/promptTokens, math.NaN())
	return nil
}

// WithImage returns the load with an image of the given tokens in each request, or nil if its images are known.
func (l *Load) WithImage(tokens int) *Load {
	if !l.silentOnImages || l.HasImages() {
		return nil
	}
	other, err := l.rebuildWith(Images{Tokens: tokens})
	if err != nil {
		return nil
	}
	other.Figures = l.Figures
	return other
}

// CheckStatedImages adds a finding that names the results, among several, that have images only because the user says
// so. It returns an error if the input length of such a result is assumed to include the images while another result's
// excludes them, since one benchmark counts in only one way.
func CheckStatedImages(loads []*Load, findings *metrics.Findings) error {
	textOnlyIndex := slices.IndexFunc(loads, func(l *Load) bool { return l.countsOnlyText })
	var names []string
	for _, l := range loads {
		if !l.silentOnImages || !l.HasImages() {
			continue
		}
		if textOnlyIndex >= 0 && !l.countsOnlyText {
			return usererr.New("it is unclear whether --images applies to %s as it does to %s, whose prompts are shorter than their images",
				l.Name, loads[textOnlyIndex].Name).
				Remedy("Give these files one at a time, or paste the benchmark's command with its --dataset-name above the printed result.")
		}
		names = append(names, l.Name)
	}

	if len(loads) > 1 && names != nil {
		findings.Add("images",
			"The stated images apply to every request of %s. Above a printed result that had only text, paste its command with --dataset-name.",
			strings.Join(names, ", "))
	}
	return nil
}

// details returns the images as a call holds them, or nil.
func (im Images) details() *trace.Details {
	if im.Tokens == 0 {
		return nil
	}
	return &trace.Details{Images: int32(im.Count), ImageTokens: int32(im.Tokens)}
}
