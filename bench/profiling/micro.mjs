// The micro suites measure single parts of the data plane with the package `benchmark`. They call the same functions of
// the addon as the library does, which do more than the measured part. The head of each suite's file says what else a
// measured call includes.
//
// A figure is the mean time of many calls, divided by the number of entries, keys or bytes that a call handles. ± is
// the relative margin of error of `benchmark`. All cases of a suite run in turn, three times, and the best result of
// each counts. So a machine that is slower for a while does not favour one case over another.

import Benchmark from 'benchmark'
import { hundredths } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { suite as block } from './micro/block.mjs'
import { suite as bloom } from './micro/bloom.mjs'
import { suite as crc32c } from './micro/crc32c.mjs'
import { suite as memtable } from './micro/memtable.mjs'
import { suite as merge } from './micro/merge.mjs'

const suites = { crc32c, bloom, memtable, block, merge }
const sampling = sized({ maxTime: 0.6, minSamples: 10 }, { maxTime: 0.001, minTime: 0.001, minSamples: 2 })
const roundCount = sized(3, 1)

/** Calls `prepare` once, and then measures `call` repeatedly. */
function sample({ name, prepare, call }) {
  prepare?.()
  call()
  const bench = new Benchmark(name, call, sampling).run({ async: false })
  if (bench.error) throw bench.error
  return bench.stats
}

function report(suite, { name, units, unit }, stats) {
  const perUnit = stats.mean / units
  const result = {
    name: `${suite}: ${name}`,
    nanoseconds: hundredths(perUnit * 1e9),
    per: unit,
    perSecond: Math.round(1 / perUnit),
    errorPercent: hundredths(stats.rme),
    samples: stats.sample.length
  }
  const figure = `${String(result.nanoseconds).padStart(10)} ns per ${unit.padEnd(6)}`
  const speed = `${String(result.perSecond).padStart(13)} /s`
  console.log(`${result.name.padEnd(44)} ${figure} ${speed}  ± ${result.errorPercent} %`)
  return result
}

export function run({ names }) {
  const wanted = [...new Set(names.flatMap((name) => (name === 'micro' ? Object.keys(suites) : [name])))]
  const results = []
  for (const suite of wanted) {
    const { cases, close } = suites[suite]()
    const rounds = Array.from({ length: roundCount }, () => cases.map(sample))
    for (const [i, one] of cases.entries()) {
      const [best] = rounds.map((round) => round[i]).sort((a, b) => a.mean - b.mean)
      results.push(report(suite, one, best))
    }
    close?.()
  }
  return { results }
}
