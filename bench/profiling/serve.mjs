// The time from the call of `serve({ temporary: true })` to the answer of a first command, and what many servers in a row
// leave behind. Both run in processes of their own (serve-process.mjs).

import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const program = fileURLToPath(new URL('./serve-process.mjs', import.meta.url))

export async function run({ count = sized(200, 3), directory }) {
  mkdirSync(directory, { recursive: true })
  const env = { ...process.env, TMPDIR: directory, TEMP: directory }
  const inProcess = (servers) => JSON.parse(execFileSync(process.execPath, [program, String(servers)], { env }))
  const firsts = Array.from({ length: sized(9, 1) }, () => inProcess(1))
  const { answersMs, left } = inProcess(count)
  const rowOf = (name, times) => ({ name, medianMs: hundredths(median(times)), mostMs: hundredths(Math.max(...times)) })
  const rows = [
    rowOf(
      'first answer of the first server of a process',
      firsts.map(({ answersMs: [first] }) => first)
    ),
    rowOf(`first answer of ${count} servers in a row`, answersMs),
    rowOf(
      'processor time of the first one, with all threads',
      firsts.map(({ firstCpuMs }) => firstCpuMs)
    ),
    rowOf(
      "import of 'varve/server'",
      firsts.map(({ importMs }) => importMs)
    )
  ]
  printRows(rows)
  const limits = [
    ...rows.slice(0, 2).map(({ name, medianMs }) => limit(name, medianMs, 50, 'ms')),
    ...Object.entries(left).map(([name, value]) => limit(`${name} left`, value, 0, ''))
  ]
  return { summary: { rows, left }, limits }
}
