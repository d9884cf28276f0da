import { afterEach, expect, test, vi } from 'vitest'
import { parseMoment } from '../../../server/tooling/terminal/moment.ts'
import { pageAt } from '../../support/pages.ts'

const nowMs = Date.parse('2026-12-01T12:00:00Z')
afterEach(() => vi.restoreAllMocks())

/** Gives this process the zone of Vienna in 2026. */
function read(text: string): string {
  const [start, end] = [Date.parse('2026-03-29T01:00Z'), Date.parse('2026-10-25T01:00Z')]
  vi.spyOn(Date.prototype, 'getTimezoneOffset').mockImplementation(function (this: Date) {
    return this.getTime() >= start && this.getTime() < end ? -120 : -60
  })
  return new Date(parseMoment(text, nowMs)).toISOString()
}

test.each([
  ['2026-01-31T14:05:06.789Z', '2026-01-31T14:05:06.789Z'],
  [' 2026-01-31\u00a09:05 utc\r\n', '2026-01-31T09:05:00.000Z'],
  ['2026-01-31 14:05:06,123456789+01:00', '2026-01-31T13:05:06.123Z'],
  ['2026-01-31 14:05:06 -0330', '2026-01-31T17:35:06.000Z'],
  ['2026-01-31 14:05 UTC+10', '2026-01-31T04:05:00.000Z'],
  ['2026-01-31 14:05 local', '2026-01-31T13:05:00.000Z'],
  ['2026-03-29 03:00 local', '2026-03-29T01:00:00.000Z'],
  ['1h30m ago', '2026-12-01T10:30:00.000Z'],
  ['1.5 days ago', '2026-11-30T00:00:00.000Z'],
  ['@1769868300.25', '2026-01-31T14:05:00.250Z'],
  ['1769868300250', '2026-01-31T14:05:00.250Z']
])('%j is %s', (text, iso) => expect(read(text)).toBe(iso))

test.each([
  ['2026-01-31 14:05', 'with its zone'],
  ['2026-01-31 14:05 CST', 'with its zone'],
  ['2026-01-31 2:05 pm UTC', 'with its zone'],
  ['2026-02-30 14:05 UTC', 'no such date'],
  ['2026-03-29 02:30 local', 'daylight saving'],
  ['2026-10-25 02:30 local', 'daylight saving'],
  ['2026-12-01 12:55 UTC', 'in the future'],
  ['99999999 days ago', 'before 1970'],
  ...['', 'ago', '2 months ago', '5 ms ago', '01/02/2026 14:05 UTC', '2026-01-31', '20260131'].map((text) => [
    text,
    'Write "'
  ])
])('%j is refused: %s', (text, cause) => expect(() => read(text)).toThrow(cause))

test('the times of the manual are valid', () => {
  expect(
    pageAt('docs/backup/servers.md')
      .match(/(?<=--time ")[^"]+/g)
      ?.map(read)
  ).toHaveLength(6)
})
