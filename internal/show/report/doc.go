// Package report turns runs and their comparisons into the tables, plots and first screen of package
// page. Sweeps, recommendations and frontiers are shown by package studypage.
//
// A [Report] holds one or more runs. Its first screen is in opening_*.go and diagnosis.go, its tables begin at
// [Report.Tables], and its plots at [Report.Plots]. page.go and sections.go assemble the HTML page. The
// page embeds the scripts in assets, and pack.go packs the requests for them.
//
// [Compare] returns the results and the tables of "reprise compare". csv.go, timeline.go and benchmark.go export
// results for other tools. check.sh opens pages in a browser, and reads exports with those tools.
package report
