// docs/deploy/: each command runs as it stands, but those that need an account or a cluster. Of these,
// deploy.sh shows what it would run, and the others stand on files that exist.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../../support/directory.ts'
import { pageAt } from '../../support/pages.ts'
import { needsShell, skipUnless } from '../../support/skip.ts'
import { program, root } from '../../support/varve.ts'

const page = ['docker', 'ec2', 'kubernetes'].map((name) => pageAt(`docs/deploy/${name}.md`)).join('')
const blocks = [...page.matchAll(/```sh\n([\s\S]*?)```/g)].map(([, text]) => text ?? '')
const needs = (block: string): boolean => /^# needs an? (AWS account|Kubernetes cluster|Docker engine)\n/.test(block)

function run(script: string, cwd: string) {
  const { status, stderr } = spawnSync('bash', ['--norc', '-e', '-c', script], { cwd, encoding: 'utf8' })
  return { status, stderr }
}

test.runIf(skipUnless(...needsShell))('the commands of the documentation run', () => {
  using directory = temporaryDirectory()
  symlinkSync(join(root, 'scripts'), join(directory.path, 'scripts'))
  mkdirSync(join(directory.path, 'terraform'))
  symlinkSync(
    join(root, 'terraform', 'terraform.tfvars.example'),
    join(directory.path, 'terraform', 'terraform.tfvars.example')
  )
  const local = blocks.filter((block) => !needs(block))
  expect(local.length).toBeGreaterThanOrEqual(2)
  for (const block of local) {
    const own = block.replaceAll('npx --no-install varve', `"${process.execPath}" "${program}"`)
    expect(run(own, directory.path)).toEqual({ status: 0, stderr: '' })
  }
  expect(existsSync(join(directory.path, 'certs', 'cert.pem'))).toBe(true)
})

test.runIf(skipUnless(...needsShell))('every deploy.sh command is one', () => {
  const commands = [...page.matchAll(/scripts\/deploy\.sh ([a-z][^`#\n]*)/g)].map(([, line]) => line?.trim() ?? '')
  expect(commands.length).toBeGreaterThanOrEqual(12)
  for (const line of new Set(commands)) {
    const result = run(`scripts/deploy.sh ${line} --dry-run`, root)
    expect({ line, ...result }).toEqual({ line, status: 0, stderr: '' })
  }
})

test('outputs that the page names exist', () => {
  const outputs = readFileSync(join(root, 'terraform', 'outputs.tf'), 'utf8')
  const named = [...page.matchAll(/terraform output (?:-raw )?(\w+)/g)].map(([, name]) => name)
  expect(named.length).toBeGreaterThanOrEqual(3)
  for (const name of named) expect(outputs).toContain(`output "${name}"`)
})

test('the systemd unit lets a server write to the disks that the manual names', () => {
  const unit = readFileSync(join(root, 'deploy', 'systemd', 'varve.service'), 'utf8')
  const writable = unit.match(/(?<=^ReadWritePaths=.*)\/\S+/gm)
  const named = pageAt('docs/backup/servers.md').match(/\/mnt\/\w+/g) ?? []
  expect(named).not.toEqual([])
  expect(writable).toEqual(expect.arrayContaining(named))
})
