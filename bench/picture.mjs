// Draws comparisons of varve with other stores as an SVG, which needs no scripts or fonts, and supports light and dark
// backgrounds. support/comparison.mjs describes the files.
//
//   npm run bench -- picture FILE … --out=picture.svg

import { readFileSync, writeFileSync } from 'node:fs'
import { comparisons, runsIn } from './support/comparison.mjs'
import { drawPicture } from './support/drawing.mjs'

export function run({ files, out, UsageError }) {
  if (files.length === 0) throw new UsageError('picture takes files of results: bench -- picture results.jsonl.')
  const groups = comparisons(files.flatMap((file) => runsIn(readFileSync(file, 'utf8'))))
  if (groups.length === 0) throw new UsageError('The files have no results of varve.')
  const svg = drawPicture(groups)
  if (out === undefined) process.stdout.write(svg)
  else writeFileSync(out, svg)
}
