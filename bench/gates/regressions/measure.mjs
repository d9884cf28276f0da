// One run of a program on one build: its processes and its figures.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { ServerProcess } from '../../../scripts/support/servers.mjs'
import { Calls } from './calls.mjs'
import { libraryPrograms } from './library.mjs'
import { Probe, requireSuccess } from './probe.mjs'
import { serverPrograms } from './servers.mjs'

export const programNames = Object.keys({ ...libraryPrograms, ...serverPrograms })

const processFile = join(import.meta.dirname, 'process.mjs')

/**
 * Unlike /proc/sys/vm/drop_caches, this needs no rights and leaves other files alone.
 *
 * @param {string} directory
 */
function dropPageCache(directory) {
  for (const name of readdirSync(directory, { recursive: true })) {
    const file = join(directory, name)
    if (statSync(file).isFile()) execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none'])
  }
}

/**
 * @param {string} name
 * @param {import('./servers.mjs').Run} run
 */
async function runLibrary(name, { checkout, directory, probe, calls }) {
  const { prepare, isCold, starts = 1 } = libraryPrograms[name]
  const [path, out] = [join(directory, 'data'), join(directory, 'calls.json')]
  const inProcess = async (step, start) => {
    const task = JSON.stringify({ checkout, directory, path, name, step, start, out })
    const child = new ServerProcess([...probe.prefix, process.execPath, processFile, task])
    requireSuccess(await child.exited, child.output)
    return JSON.parse(readFileSync(out, 'utf8'))
  }
  if (prepare) await inProcess('prepare')
  if (isCold) dropPageCache(path)
  probe.reset()
  for (let start = 0; start < starts; start++) calls.add(await inProcess('run', start))
}

/**
 * @param {string} name
 * @param {{ checkout: string, parent: string, library: string }} paths the build, the directory for data, and the probe
 * @returns {Promise<import('./verdict.mjs').Figures>}
 */
export async function measure(name, { checkout, parent, library }) {
  const directory = mkdtempSync(join(parent, `${name}-`))
  const probe = new Probe(library, directory)
  const run = { checkout, directory, probe, calls: new Calls(probe) }
  try {
    probe.reset()
    await (name in serverPrograms ? serverPrograms[name](run) : runLibrary(name, run))
    const figures = Object.entries({ ...probe.usage(), ...run.calls })
    return Object.fromEntries(figures.map(([figure, value]) => [figure, Number(value.toFixed(value < 10 ? 1 : 0))]))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
