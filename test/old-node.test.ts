// A Node.js that is too old gets one message, before anything else of varve runs.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratch } from './support/directory.ts'
import { root, runNode } from './support/varve.ts'

const { engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const major = Number(/\d+/.exec(engines.node))
const old = { node: `${major - 1}.9.0` }
const message = `varve needs Node.js ${engines.node.replace('>=', '')} or later, and this is ${old.node}. Upgrade Node.js: https://nodejs.org/en/download`

/** Runs Node.js with other `process.versions`. */
function runAs(versions: object, args: readonly string[]): ReturnType<typeof runNode> {
  const preload = join(scratch(), 'versions.cjs')
  writeFileSync(
    preload,
    `Object.defineProperty(process, 'versions', { value: { ...process.versions, ...${JSON.stringify(versions)} } })`
  )
  return runNode(['--require', preload, ...args], { cwd: root })
}

test.each(['varve', 'varve/client', 'varve/server'])('import and require of %s throw', async (name) => {
  const program = `try { require('${name}') } catch (error) { console.log(error.message) }
    import('${name}').catch((error) => console.log(error.message))`
  expect(await runAs(old, ['-e', program])).toMatchObject({ stdout: `${message}\n${message}\n`, stderr: '' })
})

test('the command line prints only the message, and creates nothing', async () => {
  const directory = scratch()
  const result = await runAs(old, ['dist/server/cli.js', 'serve', '--port', '0', '--data-dir', join(directory, 'data')])
  expect(result).toMatchObject({ code: 1, stdout: '', stderr: `${message}\n` })
  expect(readdirSync(directory)).toEqual([])
})

test.each([{ node: `${major}.0.0` }, { ...old, bun: '1' }, { ...old, deno: '2' }])(
  '%o loads varve',
  async (versions) => {
    expect((await runAs(versions, ['-p', `typeof require('varve').open`])).stdout).toBe('function\n')
  }
)
