// Draws comparisons of varve with other stores as an SVG, which needs no scripts or fonts, and supports light and dark
// backgrounds. support/comparison.mjs describes the files.
//
//   npm run bench -- picture FILE … --out=picture.svg

import { readFileSync, writeFileSync } from 'node:fs'
import { comparisons, runsIn } from '../support/comparison.mjs'
import { drawPicture } from '../support/drawing.mjs'

function draw(texts, UsageError) {
  const groups = comparisons(texts.flatMap((text) => runsIn(text)))
  if (groups.length === 0) throw new UsageError('The files have no results of varve.')
  return drawPicture(groups)
}

export function run({ files, out, UsageError }) {
  if (files.length === 0) throw new UsageError('picture takes files of results: bench -- picture results.jsonl.')
  const texts = files.map((file) => readFileSync(file, 'utf8'))
  const svg = draw(texts, UsageError)
  if (out === undefined) process.stdout.write(svg)
  else writeFileSync(out, svg)
}
