// Programs written for the last release work as they did: functions, types, command line, server, every public name, and
// its manual. The directories of all releases open. Each program prints a line for each check.
import { cpSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { scratch, scratchInMemory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { root, runNode } from '../../support/varve.ts'
import { absent, hasReleased, namesIn, released } from './support/releases.ts'

/** CI opens the data of each format, and of the last release. The release check adds the programs, and further data. */
const commands = [
  'format-2.mjs open',
  'format-3.mjs open',
  'format-4.mjs open',
  'format-5.mjs open',
  '1b9da502/data.mjs open'
]
const longCommands = [
  'api/library.mjs',
  'api/types.mjs',
  'api/cli.mjs',
  'api/server.mjs',
  'api/surface.mjs',
  'api/readme.mjs 1b9da502/manual.md',
  '4e6b5974/data.mjs open',
  '9c98f58a/data.mjs open',
  '74eb58fd/data.mjs open'
]
/** api/server.mjs expects a limit of 1 000 connections, which is the default with so few descriptors. */
const withFewDescriptors = process.platform === 'linux' ? ['sh', '-c', 'ulimit -n 3400; exec "$@"', 'sh'] : []
const sharedModules = ['api/checks.mjs', 'api/serving.mjs']
/** The time after which a program gives up. Its default of a minute is too short for a busy machine. */
const programMs = 600_000

/** api/library.mjs copies its checkout. In the clone, other tests remove their temporary files meanwhile. */
function copyOfBuild(): string {
  const copy = scratch()
  for (const name of ['package.json', 'dist', 'native']) cpSync(join(root, name), join(copy, name), { recursive: true })
  for (const name of ['build', 'node_modules']) symlinkSync(join(root, name), join(copy, name), 'junction')
  return copy
}

describe.runIf(skipUnless('released API', hasReleased, absent))('programs of the last release', () => {
  const timeout = programMs + 10_000
  test.each(commands)('%s', { timeout }, expectWorks)
  test.each(longCommands)('%s', { timeout, tags: 'long' }, expectWorks)

  async function expectWorks(command: string): Promise<void> {
    const checkout = command === 'api/library.mjs' ? copyOfBuild() : root
    const env = {
      VARVE_DIR: checkout,
      KV_MODULE: join(checkout, 'dist', 'lib', 'index.js'),
      PROGRAM_MS: String(programMs),
      TMPDIR: scratchInMemory()
    }
    const prefix = command === 'api/server.mjs' ? withFewDescriptors : []
    const { code, stdout, stderr } = await runNode(command.split(' '), { env, cwd: released, prefix })
    expect(stdout.split('\n').filter((line) => line.startsWith('BROKEN'))).toEqual([])
    expect([code, stderr]).toEqual([0, ''])
    expect(stdout).toMatch(/^[1-9]\d* ok, 0 broken$/m)
  }

  test('no program and no manual is left out', () => {
    const inFolder = (folder: string) => namesIn(folder, /\.(mjs|md)$/).map((name) => `${folder}/${name}`)
    const paths = [...namesIn('.', /\.mjs$/), ...namesIn('.', /^(api|[0-9a-f]{8})$/).flatMap(inFolder)]
    const named = [...commands, ...longCommands]
      .flatMap((command) => command.split(' '))
      .filter((word) => word.includes('.'))
    expect(new Set([...named, ...sharedModules])).toEqual(new Set(paths))
  })
})
