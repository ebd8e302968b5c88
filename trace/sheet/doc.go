// Package sheet reads request logs: one request per row, with arrival time and token counts in
// columns found by name.
//
// [Open] reads gateway, database and spreadsheet exports, as tables or JSON objects. The rows carry
// no content. Sessions and cached tokens, if logged, say which prompts share a prefix, and other
// columns which rows are no requests. A column may also be a field of the JSON in a cell, or the name
// of a folder. Where an exporter's names mislead, its description in exporters.go says what they mean.
package sheet
