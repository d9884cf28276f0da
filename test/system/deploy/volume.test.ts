// Tests deploy/ec2/mount-volume.sh on a loop device, up to the call of systemctl. scripts/deploy-drill.mjs also mounts it.
import { execFileSync, spawnSync } from 'node:child_process'
import { createCipheriv } from 'node:crypto'
import { existsSync, mkdirSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, test as anyTest, beforeEach, expect } from 'vitest'
import { temporaryDirectory } from '../../support/directory.ts'
import { hasCommand, isRoot, skipUnless } from '../../support/skip.ts'
import { root } from '../../support/varve.ts'

const canRun =
  isRoot &&
  ['mkfs.xfs', 'systemd-escape'].every(hasCommand) &&
  spawnSync('unshare', ['--mount', 'losetup', '--find']).status === 0 &&
  existsSync('/dev/loop-control')
const test = anyTest.runIf(skipUnless('file systems', canRun, 'needs root, loop devices, xfsprogs and systemd'))
const random = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(2 ** 20))

let directory: ReturnType<typeof temporaryDirectory>
let device: string
const at = (name: string): string => join(directory.path, name)
const overwrite = (bytes: Buffer) => writeFileSync(device, bytes, { flag: 'r+' })
const probe = (tag: string) => spawnSync('blkid', ['-p', '-o', 'value', '-s', tag, device]).stdout.toString().trim()
const isRecorded = () => existsSync(at('bucket/volumes/vol-1'))

/** Runs the script in a mount namespace, with directories of its own in place of those that it reads and writes. */
function mountVolume() {
  const script = `mkdir "$STATE/dev/disk/by-id" -p && cp -af ${device} /dev/null "$STATE/dev" &&
    ln -sf ${device} "$STATE/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_vol1" &&
    mount --bind "$STATE/dev" /dev && mount -t tmpfs tmpfs /etc/systemd/system &&
    deploy/ec2/mount-volume.sh vol-1 "$STATE/mount" s3://bucket/volumes/vol-1`
  const PATH = `${at('bin')}:${join(root, 'scripts/deploy-drill/bin')}:${process.env['PATH']}`
  const env = { PATH, STATE: directory.path, AWS_DEFAULT_REGION: 'eu-central-1' }
  const tmpfs = 'mount -t tmpfs tmpfs "$STATE/dev"'
  return spawnSync('unshare', ['--mount', 'sh', '-c', `${tmpfs} && ${script}`], { cwd: root, env, encoding: 'utf8' })
}

beforeEach(() => {
  directory = temporaryDirectory()
  for (const name of ['bin', 'bucket', 'dev']) mkdirSync(at(name))
  writeFileSync(at('bin/sleep'), '#!/bin/sh\n', { mode: 0o755 })
  writeFileSync(at('bin/systemctl'), '#!/bin/sh\n: >"$STATE/mounted"\n', { mode: 0o755 })
  writeFileSync(at('image'), random)
  truncateSync(at('image'), 320 * 2 ** 20)
  device = execFileSync('losetup', ['--find', '--show', at('image')], { encoding: 'utf8' }).trim()
})

afterEach(() => {
  execFileSync('losetup', ['--detach', device])
  directory[Symbol.dispose]()
})

test('a volume of random bytes is formatted once, and left alone when its file system is damaged', () => {
  expect(mountVolume()).toMatchObject({ status: 0, stderr: '' })
  expect([probe('TYPE'), isRecorded()]).toEqual(['xfs', true])
  const uuid = probe('UUID')
  expect([mountVolume().status, probe('UUID')]).toEqual([0, uuid])
  for (const damage of [random, Buffer.alloc(random.length)]) {
    overwrite(damage)
    expect(mountVolume()).toMatchObject({ status: 1, stderr: expect.stringContaining('was formatted before') })
    expect(probe('TYPE')).toBe('')
  }
})

test('a file system without a record, as from a snapshot, is kept and recorded', () => {
  execFileSync('mkfs.xfs', ['-q', '-f', device])
  const uuid = probe('UUID')
  expect([mountVolume().status, probe('UUID'), isRecorded()]).toEqual([0, uuid, true])
})

test('a record that cannot be looked up does not count as missing', () => {
  writeFileSync(at('denied'), 's3api list-objects-v2')
  expect([mountVolume().status, probe('TYPE')]).toEqual([1, ''])
})

test('a volume takes no data before its record is written', () => {
  writeFileSync(at('denied'), 's3 cp')
  expect(mountVolume()).toMatchObject({ status: 1, stderr: expect.stringContaining('cannot be written') })
  expect(existsSync(at('mounted'))).toBe(false)
})
