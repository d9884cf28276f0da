// Rates and latencies, from the differences between samples of the server's counters, and the slow requests.
import { byId, count, element, latency, optionalCell, row, setChildren, setText, timedItem } from './shared.js'

const windowMs = 10_000
const commandsMax = 8

/** The oldest is first. */
let samples = []

const sum = (numbers) => numbers.reduce((total, number) => total + number, 0)
const perSecond = (calls, from, to) => (1000 * calls) / Math.max(1, to.nowMs - from.nowMs)

/** Bucket i of a histogram counts the durations below 2^i microseconds. */
function percentile(buckets, share) {
  let left = sum(buckets) * share
  for (const [i, calls] of buckets.entries()) {
    left -= calls
    if (calls > 0 && left <= 0) return `< ${latency(2 ** i)}`
  }
  return '–'
}

/** Returns the figures of all commands together. */
export function showRequests({ nowMs, startedMs, commands }) {
  const sample = { nowMs, startedMs, commands, calls: sum(commands.map(({ calls }) => calls)) }
  const previous = samples.at(-1)
  // A restart and CONFIG RESETSTAT reset the counters.
  if (previous?.startedMs !== startedMs || previous.calls > sample.calls) samples = []
  samples = samples.filter((each) => nowMs - each.nowMs <= windowMs)
  const first = samples[0] ?? sample
  samples.push(sample)
  const recent = commands.map((command) => {
    const before = first.commands.find(({ name }) => name === command.name)
    // The counters of a histogram have 32 bits.
    const buckets = command.durations.map((calls, i) => (calls - (before?.durations[i] ?? 0)) >>> 0)
    return { ...command, buckets, rate: perSecond(sum(buckets), first, sample) }
  })
  const all = recent[0]?.buckets.map((_, i) => sum(recent.map(({ buckets }) => buckets[i]))) ?? []
  recent.sort((a, b) => b.rate - a.rate || b.calls - a.calls)
  setChildren(byId('commands'), recent.slice(0, commandsMax).map(commandRow))
  setText('commands-note', recent.length === 0 ? 'No client has sent a command.' : '')
  const rate = first === sample ? undefined : perSecond(sum(all), first, sample)
  return { rate, p50: percentile(all, 0.5), p99: percentile(all, 0.99) }
}

const commandRow = ({ name, rate, buckets, calls, errors }) =>
  row(
    name,
    count(rate),
    optionalCell(percentile(buckets, 0.5)),
    percentile(buckets, 0.99),
    optionalCell(count(calls)),
    count(errors)
  )

export function showSlowRequests({ slow }) {
  const item = ({ atMs, micros, text }) =>
    timedItem(atMs, element('b', {}, latency(micros)), ' ', element('code', { title: text }, text))
  setChildren(byId('slow'), (slow ?? []).map(item))
  if (slow === undefined) setText('slow-note', 'Only administrators see slow requests.')
  else setText('slow-note', slow.length === 0 ? 'No request was slow.' : '')
}
