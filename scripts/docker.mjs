// The npm scripts docker:build, docker:up, docker:logs and docker:down, for the image of the Dockerfile and the three
// nodes of docker-compose.yml.
//
//   docker:build    packs varve on this machine and copies the package into the image; if that is not possible,
//                   compiles varve in a container
//   docker:up       starts the nodes, and waits until all of them are healthy, and shards are balanced
//   docker:logs     shows the logs; passes --follow and other arguments to Docker Compose
//   docker:down     stops the nodes; with --volumes it also removes their data
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { extract } from 'tar'
import { baseImage, buildImage, image } from './support/docker-image.mjs'
import { helpIfAsked } from './support/help.mjs'
import { inRoot, output, run } from './support/project.mjs'

helpIfAsked(import.meta.url)

const healthyMs = 120_000
const initRestartsMax = 5

class DockerError extends Error {}

const must = (status, sentence) => {
  if (status !== 0) throw new DockerError(sentence)
}

/** Docker's name of a processor architecture → the name in Node.js. */
const architectures = { amd64: 'x64', arm64: 'arm64' }

/** The architecture of the Docker engine, which may run on another machine. */
function engineArchitecture() {
  const told = output('docker', ['version', '--format', '{{.Server.Arch}}'])?.trim()
  if (told) return architectures[told] ?? told
  throw new DockerError('No Docker engine answers. Install and start one: https://docs.docker.com/engine/install/')
}

/** Whether the packed addon loads in the base image, whose C library may be older than that of this machine. */
function loadsInImage(context) {
  const load = "require('/package/native/index.cjs').about"
  return run('docker', ['run', '--rm', '--volume', `${context}:/package:ro`, baseImage, 'node', '-e', load]) === 0
}

/**
 * Packs varve into a build context for the Dockerfile. undefined: packing failed, or the package has no addon that runs
 * in the image.
 */
async function packedContext(work, architecture) {
  // Imported only here, because the module runs npm when it is loaded.
  const { CheckError, packPackage } = await import('./support/package.mjs')
  let file
  try {
    file = packPackage(work).path
  } catch (error) {
    if (error instanceof CheckError) return undefined
    throw error
  }
  const context = join(work, 'context')
  // mkdtemp creates directories that only this user can enter, but the user of the container must, too.
  chmodSync(work, 0o755)
  mkdirSync(context)
  await extract({ file, cwd: context, strip: 1 })
  if (!existsSync(join(context, 'prebuilds', `linux-${architecture}`, 'varve.glibc.node'))) return undefined
  for (const path of ['package-lock.json', '.npmrc', 'deploy/docker'])
    cpSync(inRoot(path), join(context, path), { recursive: true })
  return loadsInImage(context) ? context : undefined
}

async function build(args) {
  const architecture = engineArchitecture()
  const work = mkdtempSync(join(tmpdir(), 'varve-docker-'))
  try {
    const context = await packedContext(work, architecture)
    if (context === undefined)
      console.log('This machine makes no addon that runs in the image, so varve is compiled in a container …')
    if (!buildImage(context ?? inRoot(), args)) throw new DockerError('The image could not be built; see above.')
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

/** The command line of Docker Compose. Version 1 is a separate program, later versions are a subcommand of docker. */
function compose(...args) {
  const isPlugin = output('docker', ['compose', 'version'], { stdio: ['ignore', 'pipe', 'ignore'] }) !== undefined
  return isPlugin ? ['docker', ['compose', ...args]] : ['docker-compose', args]
}

/**
 * Returns name → health of each container: "starting", "healthy" or "unhealthy". For a container without a health check
 * it is the state, such as "running". The job "init" of compose.shards.yml is left out.
 */
function healthOfNodes() {
  const ids =
    output(...compose('ps', '-q'))
      ?.split('\n')
      .filter(Boolean) ?? []
  const format = '{{.Name}} {{if .State.Health}}{{.State.Health.Status}}{{else}}{{.State.Status}}{{end}}'
  const lines =
    output('docker', ['inspect', '--format', format, ...ids])
      ?.trim()
      .split('\n') ?? []
  return new Map(
    lines.filter((line) => !/[-_]init[-_]\d+ /.test(line)).map((line) => line.replace(/^\//, '').split(' '))
  )
}

async function up(args) {
  engineArchitecture()
  if (output('docker', ['image', 'inspect', image], { stdio: ['ignore', 'pipe', 'ignore'] }) === undefined)
    await build([])
  const began = performance.now()
  must(run(...compose('up', '--detach', ...args)), 'The nodes could not be started; see above.')
  const isWell = (health) => health === 'healthy' || health === 'running'
  let nodes = healthOfNodes()
  while (![...nodes.values()].every(isWell)) {
    if (performance.now() - began > healthyMs) {
      const told = [...nodes].map(([name, health]) => `${name} is ${health}`).join(', ')
      throw new DockerError(`After ${healthyMs / 1000} s ${told}. "npm run docker:logs" says more.`)
    }
    await sleep(250)
    nodes = healthOfNodes()
  }
  if (
    output(...compose('config', '--services'))
      ?.split('\n')
      .includes('init')
  ) {
    await awaitInit()
    console.log(`\nThree shards serve at 127.0.0.1:9000 to 9008, after ${seconds(began)} s.`)
  } else console.log(`\nThree nodes serve at 127.0.0.1:9000, 9001 and 9002, after ${seconds(began)} s.`)
}

/** It has no time limit, because the job may move much data. */
async function awaitInit() {
  console.log('Joining and balancing the shards. "npm run docker:logs -- --follow init" shows the progress …')
  const id = output(...compose('ps', '--all', '-q', 'init'))?.trim() ?? ''
  for (; ; await sleep(250)) {
    const state = output('docker', [
      'inspect',
      '--format',
      '{{.State.Status}} {{.State.ExitCode}} {{.RestartCount}}',
      id
    ])
    const [status = 'exited', code, restarts] = state?.split(' ') ?? []
    if (status === 'exited' && code === '0') return
    if (status === 'exited' || Number(restarts) > initRestartsMax)
      throw new DockerError('The shards could not be joined. "npm run docker:logs -- init" says why.')
  }
}

const seconds = (began) => ((performance.now() - began) / 1000).toFixed(1)

const commands = {
  build,
  up,
  logs: (args) => must(run(...compose('logs', ...args)), 'There are no logs; see above.'),
  down: (args) => must(run(...compose('down', ...args)), 'The nodes could not be stopped; see above.')
}

const [name, ...args] = process.argv.slice(2)
try {
  if (!Object.hasOwn(commands, name ?? ''))
    throw new DockerError(`The commands are ${Object.keys(commands).join(', ')}.`)
  await commands[name](args)
} catch (error) {
  if (!(error instanceof DockerError)) throw error
  console.error(error.message)
  process.exitCode = 1
}
