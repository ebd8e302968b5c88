package trace

import (
	"crypto/sha256"
	"io"

	"github.com/reprise-sim/reprise/internal/trace/internal/linefile"
)

// Section returns an input for the bytes from one offset of the text to before another. Its rows keep their numbers in
// the file, where it begins on firstLine.
func (in *Input) Section(from, to int64, firstLine int32) (*Input, error) {
	file, err := in.file.Section(from, to)
	return &Input{file: file, linesBefore: firstLine - 1}, err
}

// SplitBefore divides a validated input into sections. Each of the rising line numbers begins another one.
func (in *Input) SplitBefore(lines []int32) (sections []*Input, err error) {
	if err := in.file.Unpack(); err != nil {
		return nil, err
	}
	text, err := in.file.Read(nil)
	if err != nil {
		return nil, err
	}
	defer text.Close()
	rows := linefile.NewRows(text, in.rowCut)
	defer rows.Release()

	// A section of a JSON array has its elements without the brackets.
	cut := in.rowCut
	if cut == linefile.ByItems {
		cut = linefile.ByValues
	}

	row, err := rows.Next()
	for err == nil {
		first, end := row, row.Offset
		for err == nil && (len(sections) == len(lines) || in.linesBefore+row.Number < lines[len(sections)]) {
			end = row.Offset + int64(len(row.Text))
			row, err = rows.Next()
		}

		section, sectionErr := in.Section(first.Offset, end, in.linesBefore+first.Number)
		if sectionErr != nil {
			return nil, sectionErr
		}
		section.rowCut = cut
		section.inheritsCut = true
		sections = append(sections, section)
	}

	if err != io.EOF {
		return nil, err
	}
	return sections, nil
}

// Describe reads the whole input, and returns its entry for [Report].Files.
func (in *Input) Describe() (File, error) {
	sum := sha256.New()
	text, err := in.file.Read(sum)
	if err != nil {
		return File{}, err
	}
	defer text.Close()

	_, err = io.Copy(io.Discard, text)
	return File{Path: in.Path(), Digest: digestText(sum), Bytes: in.file.Size()}, err
}
