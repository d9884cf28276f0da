// Reads a moment as people type it. A time without a zone is refused, because a laptop and a server rarely have the same.
import { InvalidArgumentError } from 'commander'

const minuteMs = 60_000
const dayMs = 86_400_000
const unitMs: Readonly<Record<string, number>> = { s: 1_000, m: minuteMs, h: 60 * minuteMs, d: dayMs }
const amount = /(\d+(?:\.\d+)?) ?(seconds?|secs?|s|minutes?|mins?|m|hours?|h|days?|d) ?/g
const dateAndTime = /^(\d{4}-\d\d-\d\d)[t ](\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(.*)$/
const forms = 'Write "2026-01-31 14:05 UTC", "2026-01-31T15:05:00+01:00", "2026-01-31 15:05 local" or "10 minutes ago".'

/** Returns milliseconds since 1970. */
export function parseMoment(given: string, nowMs: number): number {
  const text = given.trim().replace(/\s+/g, ' ').toLowerCase()
  const timeMs = sinceEpoch(text) ?? beforeNow(text, nowMs) ?? byCalendar(text)
  if (timeMs < 0) throw new InvalidArgumentError('That is before 1970.')
  // A wrong zone must not restore the newest state, with the mistake that was to be undone. Clocks may differ a little.
  if (timeMs > nowMs + minuteMs) {
    throw new InvalidArgumentError(
      `That is in the future: it is ${new Date(nowMs).toISOString()}. Check the zone, or leave out --time for the newest state.`
    )
  }
  return timeMs
}

/** Seconds have 10 digits and milliseconds 13, from 2001 to 2286. */
function sinceEpoch(text: string): number | undefined {
  const [, seconds, ms] = /^@?(?:(\d{10}(?:\.\d+)?)|(\d{13}))$/.exec(text) ?? []
  if (seconds !== undefined) return Math.round(Number(seconds) * 1_000)
  return ms === undefined ? undefined : Number(ms)
}

function beforeNow(text: string, nowMs: number): number | undefined {
  if (text === 'now') return nowMs
  if (!/.ago$/.test(text) || text.replace(amount, '') !== 'ago') return undefined
  const parts = [...text.matchAll(amount)].map(([, count, unit = '']) => Number(count) * (unitMs[unit.charAt(0)] ?? 0))
  return Math.round(parts.reduce((timeMs, ms) => timeMs - ms, nowMs))
}

function byCalendar(text: string): number {
  const [, date, hour = '', minute, second = '00', fraction = '', zone = ''] = dateAndTime.exec(text) ?? []
  if (date === undefined) throw new InvalidArgumentError(forms)
  const iso = `${date}T${hour.padStart(2, '0')}:${minute}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}Z`
  const wall = new Date(iso)
  if (wall.toJSON() !== iso) throw new InvalidArgumentError('There is no such date or time.')
  if (zone === 'local') return fromLocal(wall.getTime())
  if (['z', 'utc', 'gmt'].includes(zone)) return wall.getTime()
  const [, sign, hours, minutes = 0] = /^(?:utc|gmt)?([+-])(0?\d|1[0-4])(?::?([0-5]\d))?$/.exec(zone) ?? []
  if (sign === undefined) {
    throw new InvalidArgumentError(
      'End the time with its zone: UTC, an offset such as +01:00, or "local" for that of this machine.'
    )
  }
  return wall.getTime() - (sign === '-' ? -1 : 1) * (60 * Number(hours) + Number(minutes)) * minuteMs
}

/** `wallMs` is the reading of the local clock, taken as UTC. */
function fromLocal(wallMs: number): number {
  const withOffsetAt = (timeMs: number): number => wallMs + new Date(timeMs).getTimezoneOffset() * minuteMs
  const candidates = new Set([wallMs - dayMs, wallMs + dayMs].map(withOffsetAt))
  const [only, other] = [...candidates].filter((timeMs) => withOffsetAt(timeMs) === timeMs)
  if (only !== undefined && other === undefined) return only
  throw new InvalidArgumentError(
    'The change of daylight saving time skips or repeats this time. Give an offset such as +01:00.'
  )
}
