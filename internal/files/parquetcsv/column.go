package parquetcsv

import (
	"errors"
	"io"

	"github.com/parquet-go/parquet-go"
)

// column reads the cells of one column in order.
type column struct {
	name   string
	pages  parquet.Pages // nil if the cells stay empty
	list   bool
	format formatter

	page   parquet.Page
	values parquet.ValueReader // of page; nil at its end
	buffer [128]parquet.Value
	unread []parquet.Value
	cell   []byte
}

// columnsOf returns the columns below a record.
func columnsOf(record *parquet.Column, prefix string) (all []*column) {
	for _, field := range record.Columns() {
		name, leaf := prefix+field.Name(), field
		// A list wraps its element in a repeated group (Parquet's logical types).
		if inner := field.Columns(); len(inner) == 1 && inner[0].Repeated() {
			leaf = inner[0]
			if len(leaf.Columns()) == 1 {
				leaf = leaf.Columns()[0]
			}
		}
		switch depth := leaf.MaxRepetitionLevel(); {
		case leaf.Leaf() && depth <= 1:
			all = append(all, &column{name: name, pages: leaf.Pages(), list: depth == 1, format: formatterOf(leaf.Type())})
		case leaf == field && !field.Repeated():
			all = append(all, columnsOf(field, name+".")...)
		default:
			all = append(all, &column{name: name})
		}
	}
	return all
}

// load makes the next values available. It returns io.EOF after the last one.
func (c *column) load() (err error) {
	for len(c.unread) == 0 {
		if c.values == nil {
			parquet.Release(c.page)
			c.page, err = c.pages.ReadPage()
			if err != nil {
				return err
			}
			c.values = c.page.Values()
		}
		n, err := c.values.ReadValues(c.buffer[:])
		if err != nil && err != io.EOF {
			return err
		}
		if err == io.EOF || n == 0 {
			c.values = nil
		}
		c.unread = c.buffer[:n]
	}
	return nil
}

// appendCell appends the cell of the next row.
func (c *column) appendCell(text []byte) ([]byte, error) {
	if len(c.unread) == 0 {
		if c.pages == nil {
			return text, nil
		}
		if err := c.load(); err == io.EOF {
			return nil, errors.New("fewer values than rows")
		} else if err != nil {
			return nil, err
		}
	}
	if c.list {
		return c.appendList(text)
	}
	v := &c.unread[0]
	c.unread = c.unread[1:]
	if v.IsNull() {
		return text, nil
	}
	return c.format(text, v), nil
}

// appendList appends the values up to the start of the next row, which has repetition level 0.
func (c *column) appendList(text []byte) ([]byte, error) {
	c.cell = append(c.cell[:0], '[')
	for more := true; more; {
		if v := &c.unread[0]; v.IsNull() {
			c.cell = append(c.cell, "null,"...)
		} else {
			c.cell = append(c.format(c.cell, v), ',')
		}
		c.unread = c.unread[1:]
		err := c.load()
		if err != nil && err != io.EOF {
			return nil, err
		}
		more = err == nil && c.unread[0].RepetitionLevel() > 0
	}
	if string(c.cell) == "[null," { // an absent or empty list
		return text, nil
	}
	c.cell[len(c.cell)-1] = ']'
	return appendText(text, c.cell), nil
}
