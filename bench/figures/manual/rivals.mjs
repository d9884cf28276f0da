// Finds the other stores and the tools that the figures of the manual need, and installs the missing ones, except in a
// trial. Each function returns {name, version}, or {name, remedy} if the thing stays missing.

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { CondaEnvironment } from '../../../scripts/support/conda.mjs'
import { Container, NoContainer } from '../../support/container.mjs'
import { directoryOf, provide } from '../../support/installed.mjs'
import { isTrial } from '../../support/trial.mjs'
import { whyNoThrottle } from '../cores/threads.mjs'

/**
 * The package of each program in Debian and on conda-forge, and the variable that may have its path.
 *
 * @type {Record<string, { debian?: string, conda?: string, variable?: string }>}
 */
const programs = {
  'redis-server': { debian: 'redis-server', conda: 'redis-server=7' },
  'redis-benchmark': { debian: 'redis-tools', conda: 'redis-server=7' },
  etcd: { debian: 'etcd-server', conda: 'etcd=3.4', variable: 'ETCD_PROGRAM' },
  kvrocks: { conda: 'kvrocks=2', variable: 'KVROCKS_PROGRAM' },
  'valkey-server': { conda: 'valkey-server=9', variable: 'VALKEY_PROGRAM' },
  h2load: { debian: 'nghttp2-client' }
}

/** @param {string} name */
export function npmPackage(name) {
  try {
    if (!provide(name)) return { name, remedy: 'run the benchmark once without --trial' }
  } catch (error) {
    return { name, remedy: `try again when its install works (${error.message})` }
  }
  return { name, version: JSON.parse(readFileSync(join(directoryOf(name), 'package.json'), 'utf8')).version }
}

/** @param {string} directory of the data */
export function container(directory) {
  const name = 'a limit of memory'
  try {
    Container.create({ memoryBytes: 2 ** 28, directory }).close()
    return { name }
  } catch (error) {
    if (!(error instanceof NoContainer)) throw error
    return { name, remedy: error.message.replace(/\.$/, '') }
  }
}

export function throttle() {
  const name = 'a limit for each thread'
  const obstacle = whyNoThrottle()
  return obstacle === undefined ? { name } : { name, remedy: `use another machine: ${obstacle}` }
}

/** @param {string} name */
function versionOf(name) {
  const command = process.env[programs[name].variable] || name
  return /\d+\.\d+\.\d+/.exec(spawnSync(command, ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[0]
}

/**
 * A program from conda-forge is added to the PATH of this process and its children.
 *
 * @param {string} name
 */
export function program(name) {
  const { debian, conda } = programs[name]
  if (versionOf(name) === undefined && conda !== undefined && !isTrial()) {
    const environment = new CondaEnvironment(`bench-${conda.replace('=', '-')}`, [conda])
    if (environment.install()) process.env.PATH += delimiter + join(environment.directory, 'bin')
  }
  const version = versionOf(name)
  const onDebian = debian ? `, on Debian with \`apt install ${debian}\`` : ''
  const remedy = `install it${onDebian}${conda ? ', or install micromamba' : ''}`
  return version ? { name, version } : { name, remedy }
}
