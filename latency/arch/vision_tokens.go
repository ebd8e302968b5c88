package arch

import "math"

// This file counts the tokens of an image as the image processors of transformers 5.19 do.

// markers are the tokens before and after an image.
const markers = 2

// gridTokens returns the rule with one token for a square of pixels. An image outside the limits on its pixels is
// scaled into them (smart_resize).
func gridTokens(side, least, most float64) func(width, height float64) float64 {
	return func(width, height float64) float64 {
		columns, rows := math.RoundToEven(width/side), math.RoundToEven(height/side)
		switch pixels := columns * rows * side * side; {
		case pixels > most:
			shrink := math.Sqrt(width * height / most)
			columns = max(1, math.Floor(width/shrink/side))
			rows = max(1, math.Floor(height/shrink/side))
		case pixels < least:
			grow := math.Sqrt(least / (width * height))
			columns = math.Ceil(width * grow / side)
			rows = math.Ceil(height * grow / side)
		}
		return float64(columns*rows) + markers
	}
}

// kimiTokens shrinks an image to 16,384 patches and 512 on a side, and pads it (navit_resize). It has four markers.
func kimiTokens(width, height float64) float64 {
	const patch, mostPatches, longest = 14, 16384, 512 * 14
	patches := max(1, math.Floor(width/patch)) * max(1, math.Floor(height/patch))
	scale := min(1, math.Sqrt(mostPatches/patches), longest/width, longest/height)
	along := func(pixels float64) float64 { return math.Ceil(max(1, math.Floor(pixels*scale)) / (2 * patch)) }
	return float64(along(width)*along(height)) + 2*markers
}

// pixtralTokens shrinks the longer side to 1,540 pixels. A marker ends each row.
func pixtralTokens(width, height float64) float64 {
	shrink := max(1, width/1540, height/1540)
	along := func(pixels float64) float64 { return math.Ceil(max(1, math.Floor(pixels/shrink)) / 28) }
	return (along(width) + 1) * along(height)
}

// gemma4Tokens scales every image to at most 280 squares of 48 pixels.
func gemma4Tokens(width, height float64) float64 {
	const most, side = 280, 48
	scale := math.Sqrt(most * side * side / (width * height))
	return float64(math.Floor(scale*width/side)*math.Floor(scale*height/side)) + markers
}

// internVLTokens takes the grid of up to 12 tiles whose shape is nearest to the image's. Of equal shapes it takes
// the largest that the image fills by half. Several tiles get a thumbnail (get_optimal_tiled_canvas).
func internVLTokens(width, height float64) float64 {
	const most, side, ofTile = 12, 448, 256
	best, nearest := 1, math.Inf(1)
	for tiles := 1; tiles <= most; tiles++ {
		for columns := 1; columns <= tiles; columns++ {
			distance := math.Abs(width/height - float64(columns)/float64(tiles/columns))
			fills := 2*width*height > float64(side*side*tiles)
			isBetter := distance < nearest || distance == nearest && fills
			if tiles%columns == 0 && isBetter {
				best = tiles
				nearest = distance
			}
		}
	}
	if best > 1 {
		best++
	}
	return float64(best*ofTile + markers)
}

// llama4Tokens takes the grid of up to 16 tiles that enlarges the image least, or else shrinks it least
// (get_best_fit). Several tiles get a separator each, and a thumbnail.
func llama4Tokens(width, height float64) float64 {
	const most, side, ofTile = 16, 336, 144
	best, bestScale := 0, 0.0
	for tiles := 1; tiles <= most; tiles++ {
		for columns := 1; columns <= tiles; columns++ {
			scale := min(float64(columns*side)/width, float64(tiles/columns*side)/height)
			shrinksLess := bestScale < 1 && scale > bestScale
			enlargesLess := scale >= 1 && scale < bestScale
			if tiles%columns == 0 && (shrinksLess || enlargesLess) {
				best = tiles
				bestScale = scale
			}
		}
	}
	if best == 1 {
		best = 0
	}
	return float64(best*(ofTile+1) + ofTile + markers + 1)
}

// step3Tokens gives an image an overview of 169 tokens. A large or long one also gets windows of 81, with a
// marker between their rows.
func step3Tokens(width, height float64) float64 {
	const overview, ofWindow, longest = 169 + markers, 81 + markers, 3024
	scale := min(1, longest/max(width, height))
	width = math.Floor(width * scale)
	height = math.Floor(height * scale)
	long, short := max(width, height), min(width, height)
	side := 504.0
	switch {
	case long < 728 && long <= 1.5*short:
		return overview
	case long < 728 || long > 4*short:
		side = min(short, side)
	}
	along := func(pixels float64) float64 { return max(1, math.Ceil(pixels/side-0.2)) }
	return float64(along(width)*along(height)*ofWindow) + along(height) - 1 + overview
}
