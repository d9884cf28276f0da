// Finds the other stores and the tools that the figures of the manual need. Each function returns {name, version}, or
// {name, remedy} if the thing is missing.

import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { inRoot } from '../../scripts/support/project.mjs'

/** The packages in the folder PEERS_DIR, with the major versions to install. */
const peerMajors = {
  'better-sqlite3': 12,
  'classic-level': 3,
  lmdb: 3,
  'rocksdb-native': 3,
  '@harperfast/rocksdb-js': 2
}
export const peerNames = Object.keys(peerMajors)

const debianPackages = {
  'redis-server': 'redis-server',
  'redis-benchmark': 'redis-tools',
  etcd: 'etcd-server',
  h2load: 'nghttp2-client'
}

function packageIn(folder, name, remedy) {
  const file = folder && join(folder, 'node_modules', name, 'package.json')
  return file && existsSync(file) ? { name, version: JSON.parse(readFileSync(file, 'utf8')).version } : { name, remedy }
}

export const dependency = (name) => packageIn(inRoot(), name, 'run `npm ci`')

export const peer = (name) =>
  packageIn(
    process.env.PEERS_DIR,
    name,
    `run \`npm install ${name}@${peerMajors[name]}\` in a folder, and name it in PEERS_DIR`
  )

export function program(name) {
  const command = (name === 'etcd' && process.env.ETCD_PROGRAM) || name
  const [version] = /\d+\.\d+\.\d+/.exec(spawnSync(command, ['--version'], { encoding: 'utf8' }).stdout ?? '') ?? []
  return version
    ? { name, version }
    : { name, remedy: `install it, on Debian with \`apt install ${debianPackages[name]}\`` }
}
