// No request and no crowd of clients ends a server with a small heap, and no call ends a program (scripts/support/shapes/).
// VARVE_SHAPES is a regular expression that chooses shapes by their names.
import { execFileSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { memberConfig, serving } from '../../../scripts/support/servers.mjs'
import { crowdLimits, crowds, shortCrowdNames } from '../../../scripts/support/shapes/crowds.mjs'
import { libraryShapes, shortLibraryNames } from '../../../scripts/support/shapes/library.mjs'
import { ShapeClient, serverShapes, shortNames } from '../../../scripts/support/shapes/server.mjs'
import { heapFlag, limits as shapeLimits } from '../../../scripts/support/shapes/shape.mjs'
import { isLong, report } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { runNode, spawnServer } from '../../support/varve.ts'

const pattern = process.env['VARVE_SHAPES']
const isChosen = (name: string, short: readonly string[]): boolean =>
  pattern === undefined ? isLong || short.includes(name) : new RegExp(pattern).test(name)
const all = serverShapes()
const shapes = all.filter(({ name }) => isChosen(name, shortNames))
const causeIn = (output: string): string => /FATAL ERROR.*/.exec(output)?.[0] ?? output.slice(-500)

async function start(role: string, limits: object = shapeLimits, env: Record<string, string> = {}) {
  const [port, peerPort] = (await steadyPorts(2)) as [number, number]
  const [directory, file] = [scratch(), join(scratch(), 'varve.yaml')]
  const single = JSON.stringify({ server: { port }, storage: { data_dir: directory }, limits })
  const member = { id: 1, port, peerPort, directory, peers: [peerPort] }
  writeFileSync(file, role === 'server' ? single : memberConfig(member, { node: { role }, limits }))
  const server = await serving(
    spawnServer(['-f', file], { node: [process.execPath, heapFlag], env: { ...process.env, ...env } })
  )
  const client = new ShapeClient(port)
  await expect.poll(() => client.isServed()).toBe(true)
  return { server, client }
}

/** Sends all shapes, and starts a new server after each that fails. Returns the failures. */
async function failuresOn(role: 'server' | 'leader'): Promise<string[]> {
  const failures: string[] = []
  let { server, client } = await start(role)
  for (const shape of shapes) {
    const outcome = await client.prepare(shape).then(
      (send) => send(),
      (error) => void console.log(String(error))
    )
    console.log(`${shape.name}: ${outcome?.start}`)
    if (shape.kind === 'a payload' && outcome?.isComplete) expect(outcome.start).toMatch(/^(\+OK|-TOO_LARGE)/)
    // A server closes the connection of a request above a limit, and the client may miss the error while it sends.
    if (outcome !== undefined && (await client.isServed())) continue
    await server.end()
    failures.push(`${shape.name}: ${causeIn(server.output)}`)
    ;({ server, client } = await start(role))
  }
  await server.end()
  report(`large requests on a ${role}`, { shapes: shapes.length, failures })
  return failures
}

/** Sends each crowd to a new server whose syncs stall. Returns the failures. */
async function crowdFailuresOn(role: 'server' | 'leader'): Promise<string[]> {
  const [library, stallFile] = [join(scratch(), 'stalled-sync.so'), join(scratch(), 'stall')]
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, 'test/system/support/stalled-sync.c'])
  const preloaded = `${process.env['LD_PRELOAD'] ?? ''} ${library}`
  const env = { LD_PRELOAD: preloaded, STALL_FILE: stallFile, VARVE_STORAGE_DURABILITY: 'sync' }
  const stall = (isStalled: boolean) => (isStalled ? writeFileSync(stallFile, '') : rmSync(stallFile))
  const chosen = Object.entries(crowds).filter(([name]) => isChosen(name, shortCrowdNames))
  const failures: string[] = []
  for (const [name, crowd] of chosen) {
    const { server, client } = await start(role, crowdLimits, env)
    const faults = await client.sendCrowd(crowd, stall)
    const isServed = await client.isServed()
    await server.end()
    if (faults.length > 0 || !isServed) failures.push(`${name}: ${faults.join(', ')}: ${causeIn(server.output)}`)
  }
  report(`crowds on a ${role}`, { crowds: chosen.length, failures })
  return failures
}

test('the shapes of the short form exist', () => {
  expect(Object.keys(crowds)).toEqual(expect.arrayContaining(shortCrowdNames))
  expect(all.map(({ name }) => name)).toEqual(expect.arrayContaining(shortNames))
  expect(Object.keys(libraryShapes)).toEqual(expect.arrayContaining(shortLibraryNames))
})

test('a server answers or refuses each shape, and serves the next client', async () => {
  expect(await failuresOn('server')).toEqual([])
})

test('a union of many keys is served while the heap has room', async () => {
  const { server, client } = await start('server')
  const data = { name: 'a set', requests: () => [['SADD', 'k', 1]] }
  const requests = () => [['SUNION', ...Array<string>(50_000).fill('k')]]
  const send = await client.prepare({ name: 'a union', kind: 'many keys', data, changesData: false, requests })
  expect(await send()).toEqual({ start: '*1', isComplete: true })
  await server.end()
})

test('a leader answers or refuses each shape, and serves the next client', { tags: 'long' }, async () => {
  expect(await failuresOn('leader')).toEqual([])
})

const canStall = process.platform === 'linux' && hasCommand('cc')

describe.runIf(skipUnless('crowds', canStall, 'needs Linux and cc'))('crowds', () => {
  test('a server answers each crowd after a stall of its disk', async () => {
    expect(await crowdFailuresOn('server')).toEqual([])
  })

  test('a leader answers each crowd after a stall of its disk', { tags: 'long' }, async () => {
    expect(await crowdFailuresOn('leader')).toEqual([])
  })
})

test('a program survives each shape of the library', async () => {
  const names = Object.keys(libraryShapes).filter((name) => isChosen(name, shortLibraryNames))
  const failures: string[] = []
  for (let rest = names; rest.length > 0;) {
    const { code, stdout, stderr } = await runNode([
      heapFlag,
      'test/system/server/support/library-shapes.mjs',
      scratch(),
      ...rest
    ])
    if (code === 0) break
    const passed = stdout.split('\n').length - 1
    failures.push(`${rest[passed]}: ${causeIn(stderr)}`)
    rest = rest.slice(passed + 1)
  }
  report('large calls of the library', { shapes: names.length, failures })
  expect(failures).toEqual([])
})
