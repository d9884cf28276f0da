// Rehearses the procedures of docs/deploy/kubernetes.md: their blocks run as they stand, against the pods of deploy/k8s.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { canPart } from '../../../scripts/support/network/network.mjs'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { pageAt } from '../../support/pages.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { program, tracked } from '../../support/varve.ts'
import { outcomeOf, StatefulSet } from './support/stateful-set.ts'

const page = pageAt('docs/deploy/kubernetes.md')
const kubectl = fileURLToPath(new URL('support/kubectl.mjs', import.meta.url))

function blocksAfter(heading: string): string[] {
  expect(page).toContain(`# ${heading}\n`)
  const rest = page.slice(page.indexOf(`# ${heading}\n`))
  return [...rest.matchAll(/```sh\n([\s\S]*?)```/g)].map(([, block = '']) => block)
}

/** `shell` runs a script with `kubectl` and the function `admin` of the manual, and returns its output. */
async function operator() {
  const directory = scratch()
  const set = new StatefulSet(directory)
  atEnd(() => set.close())
  const path = join(directory, 'api')
  const server = createServer({ allowHalfOpen: true }, async (socket) => {
    const { args, input } = JSON.parse(await text(socket.iterator({ destroyOnReturn: false })))
    const outcome = await set.kubectl(args, input).catch((error) => ({ code: 1, stdout: '', stderr: String(error) }))
    socket.end(JSON.stringify(outcome))
  })
  await once(server.listen(path), 'listening')
  atEnd(() => void server.close())
  const functions = [
    `kubectl() { "${process.execPath}" "${kubectl}" "${path}" "$@"; }`,
    `npx() { shift 2; "${process.execPath}" "${program}" "$@"; }`,
    // No pod is outdated here, so the script would only wait. scripts/deploy-check/rollout.mjs checks it.
    'deploy/k8s/rollout.sh() { kubectl rollout status; }',
    blocksAfter('Procedures')[0]
  ].join('\n')
  const shell = async (script = ''): Promise<string> => {
    const args = ['--norc', '-e', '-o', 'pipefail', '-c', `${functions}\n${script}`]
    const { code, stdout, stderr } = await outcomeOf(tracked(spawn('bash', args, { cwd: directory })))
    expect(code, `${script}\n${stdout}${stderr}`).toBe(0)
    return stdout
  }
  return { directory, set, shell }
}

const needs = ['partitions', canPart() && hasCommand('curl'), 'needs root, namespaces, iptables and curl'] as const

test.runIf(skipUnless(...needs))('a cluster grows, shrinks, and gets a new volume and password', async () => {
  const { directory, set, shell } = await operator()
  const follow = (heading: string) => shell(blocksAfter(heading)[0])
  const voters = async (): Promise<Record<string, string>> => {
    const { members } = JSON.parse(await shell('admin cluster status --json'))
    const isVoter = ({ online, role }: { online: boolean; role: string }): boolean => online && role !== 'learner'
    return members.every(isVoter) ? Object.fromEntries(members.map(({ name, id }: never) => [name, id])) : {}
  }
  const expectMembers = async (...names: string[]): Promise<void> => {
    await expect.poll(async () => Object.keys(await voters()), { interval: 1_000 }).toEqual(names)
    await shell('admin cluster verify')
  }
  const getAt = (index: number, password: string) => {
    const login = `--host varve-${index}.varve-members --user default --ca /run/secrets/varve-tls/ca.crt`
    return set.kubectl(`exec varve-1 -- env VARVE_PASSWORD=${password} varve get order ${login}`.split(' '))
  }
  const password = (): string => readFileSync(join(directory, 'k8s-certs', 'password'), 'utf8').trim()
  const found = { code: 0, stdout: 'paid\n' }

  await shell(blocksAfter('Kubernetes').slice(0, 2).join(''))
  await shell('admin set order paid')

  await shell('kubectl scale statefulset/varve --replicas=4')
  await expect.poll(() => set.pods.get(4)?.log).toContain('varve cluster add 4')
  await follow('Adding a member')
  await expectMembers('1', '2', '3', '4')
  expect(await getAt(4, password())).toMatchObject(found)

  await follow('Removing a member')
  await expectMembers('1', '2', '3')

  const before = await voters()
  await follow('Replacing a volume')
  await expectMembers('1', '2', '3')
  expect((await voters())['2']).not.toBe(before['2'])

  const old = password()
  if (JSON.parse(await shell('admin cluster status --json')).leader === '1') await shell('admin cluster transfer')
  await follow('Changing the password')
  expect(await getAt(2, password())).toMatchObject(found)
  await Promise.all([1, 2, 3].map((index) => set.kubectl(['delete', 'pod', `varve-${index}`])))
  await shell('deploy/k8s/rollout.sh varve')
  expect(await getAt(3, password())).toMatchObject(found)
  expect((await getAt(3, old)).code).not.toBe(0)

  // The member was removed with its volume, so it can be added again.
  await follow('Adding a member')
  await expectMembers('1', '2', '3', '4')
})

test.runIf(skipUnless(...needs))('a cluster returns to a point in time', async () => {
  const { shell } = await operator()
  const url = `file://${scratch()}`
  await shell(`printf %s ${url} > url; printf true > restores
    kubectl create secret generic varve-archive --from-file=VARVE_ARCHIVE_URL=url --from-file=VARVE_ARCHIVE_RESTORE_IF_MISSING=restores`)
  await shell(blocksAfter('Kubernetes').slice(0, 2).join(''))
  await shell('admin set order paid; admin backup --archive')
  const moment = new Date().toISOString()
  await shell('admin set order lost')
  const steps = blocksAfter('Restoring a point in time').join('')
  await shell(steps.replace('s3://bucket/orders', url).replace('2026-01-31 14:05 UTC', moment))
  expect(await shell('admin get order')).toBe('paid\n')
  await shell('admin cluster verify')
})
