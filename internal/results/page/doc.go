// Package page lays out results as text, Markdown, SVG and HTML. It reads no run and no study: the
// packages report and studypage turn those into its types, and each format only lays them out.
//
//   - A [Table] holds formatted cells. [WriteText], [WriteMarkdown] and [HTMLTable] print it.
//   - A [Plot] holds lines and points. scale.go chooses its ticks, and svg.go draws it.
//   - A [Memory] is the bar that shows what fills a GPU.
//   - An [Opening] is the first screen of a page: what ran, the answer and a few metrics.
//   - [Files] writes the outputs of a command once all of them have been rendered.
//
// html.go, base.css and page.css have the elements of a page, and wording.go has the wording that all pages share.
package page
