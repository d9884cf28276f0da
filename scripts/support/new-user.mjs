// A user who has just cloned varve, on Linux or macOS. The user is not root, and has an empty home, a Node.js, a compiler
// and the programs of the system. Each of the user's paths has a space. Of this machine's variables and settings of npm,
// the user has only those that lead to the registry, without credentials.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { userInfo } from 'node:os'
import { basename, delimiter, dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { CheckError, runIn } from './package.mjs'
import { root } from './project.mjs'
import { Unreachable } from './tools.mjs'

const registrySettings = ['registry', 'cafile', 'strict-ssl', 'proxy', 'https-proxy', 'noproxy']
const registryVariables = /^(NODE_EXTRA_CA_CERTS|(https?|no)_proxy)$/i
const systemPath = ['/usr/local/bin', '/usr/bin', '/bin']
/** Root runs the commands as the account `nobody`. */
const { uid, gid } = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : userInfo()
const linesShownMax = 80

/**
 * Copies this installation of Node.js to `target`, and returns the directory of its programs. A link would not do, because
 * Node.js resolves it. An installation whose npm is elsewhere, as Debian's and Homebrew's, is used where it is.
 *
 * @type {(target: string) => string}
 */
function copyNode(target) {
  const prefix = resolve(process.execPath, '..', '..')
  rmSync(target, { recursive: true, force: true })
  if (!existsSync(join(prefix, 'lib/node_modules/npm'))) return dirname(process.execPath)
  // A Node.js from conda-forge needs the shared libraries of its prefix.
  const parts = existsSync(join(prefix, 'conda-meta'))
    ? ['bin', 'include', 'lib']
    : ['bin/node', 'bin/npm', 'bin/npx', 'include/node', 'lib/node_modules/npm']
  for (const part of parts.filter((part) => existsSync(join(prefix, part))))
    cpSync(join(prefix, part), join(target, part), { recursive: true, verbatimSymlinks: true })
  return join(target, 'bin')
}

/** The lines of an .npmrc with this machine's way to the registry. */
function registryLines() {
  const settings = JSON.parse(runIn(root, 'npm', ['config', 'list', '--json']))
  return registrySettings
    .filter((name) => String(settings[name] ?? '') !== '')
    .map((name) => `${name}=${settings[name]}\n`)
    .join('')
}

export class NewUser {
  #home
  /** @type {Record<string, string | undefined>} */
  #env = {}

  /** @param {string} home */
  constructor(home) {
    this.#home = home
    this.clone = join(home, 'my clone')
    this.project = join(home, 'my project')
  }

  /**
   * Creates the user's files below `work`, or brings them to the last commit.
   *
   * @param {string} work
   * @param {string} [compiler] its path
   */
  static async create(work, compiler) {
    if (process.platform === 'win32') throw new Unreachable('the commands need a POSIX shell')
    if (compiler && !existsSync(compiler)) throw new CheckError(`${compiler} does not exist`)
    chmodSync(work, 0o755)
    const user = new NewUser(join(realpathSync(work), 'new user'))
    user.#furnishHome(compiler)
    await user.run('command -v nc', user.#home).catch(() => {
      throw new Unreachable('the README uses nc, which is missing')
    })
    await user.#cloneLastCommit()
    return user
  }

  /** @type {(compiler?: string) => void} */
  #furnishHome(compiler) {
    const [programs, temporary] = ['my programs', 'my tmp'].map((name) => join(this.#home, name))
    rmSync(programs, { recursive: true, force: true })
    for (const directory of [this.#home, this.clone, this.project, programs, temporary]) {
      mkdirSync(directory, { recursive: true })
      chownSync(directory, uid, gid)
    }
    // make splits CXX at spaces, so it has only the name.
    if (compiler) symlinkSync(compiler, join(programs, basename(compiler)))
    this.write(join(this.#home, '.npmrc'), registryLines())
    this.#env = {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => registryVariables.test(name))),
      HOME: this.#home,
      TMPDIR: temporary,
      PATH: [programs, copyNode(join(this.#home, 'my node')), ...systemPath].join(delimiter),
      CXX: compiler && basename(compiler),
      NO_COLOR: '1',
      npm_config_globalconfig: join(this.#home, 'no global npmrc')
    }
  }

  /** The user may have no access to this clone, and git refuses that of another account. So it clones a copy. */
  async #cloneLastCommit() {
    const origin = join(this.#home, 'origin.git')
    rmSync(origin, { recursive: true, force: true })
    runIn(root, 'git', ['clone', '--quiet', '--bare', '--depth=1', pathToFileURL(root).href, origin])
    runIn(root, 'chown', ['-R', `${uid}:${gid}`, origin])
    const update = 'git fetch --quiet --depth=1 origin HEAD && git reset --quiet --hard FETCH_HEAD'
    await this.run(existsSync(join(this.clone, '.git')) ? update : 'git clone --quiet ../origin.git .', this.clone)
  }

  /** The account, and the versions of Node.js, npm and the compiler. It fails if the user cannot run one of them. */
  async describe() {
    const lines = []
    for (const command of ['id -un', 'node --version', 'npm --version', `${this.#env.CXX ?? 'c++'} --version`])
      lines.push((await this.run(command, this.#home)).split('\n')[0])
    return `${lines[0]} with Node.js ${lines[1]}, npm ${lines[2]} and ${lines[3]}`
  }

  /** @type {(path: string, content: string | Buffer) => void} */
  write(path, content) {
    writeFileSync(path, content)
    chownSync(path, uid, gid)
  }

  /**
   * Starts a line of the shell in a process group of its own, as a terminal does.
   *
   * @param {string} line
   * @param {string} cwd
   */
  #start(line, cwd) {
    const stdio = ['ignore', 'pipe', 'pipe']
    const child = spawn('/bin/sh', ['-c', line], { cwd, env: this.#env, uid, gid, stdio, detached: true })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text) => (output += text))
    let hasEnded = false
    const pressControlC = () => hasEnded || process.kill(-child.pid, 'SIGINT')
    const signals = ['SIGINT', 'SIGTERM']
    for (const signal of signals) process.on(signal, pressControlC)
    const ended = once(child, 'close').finally(() => {
      hasEnded = true
      for (const signal of signals) process.off(signal, pressControlC)
    })
    const failure = (what) =>
      new CheckError(`${line}\n${what} in ${cwd}:\n${output.split('\n').slice(-linesShownMax).join('\n')}`)
    return { child, ended, failure, pressControlC, output: () => output }
  }

  /**
   * Runs a line of the shell, and returns its output and errors. Throws a CheckError if it fails.
   *
   * @type {(line: string, cwd: string) => Promise<string>}
   */
  async run(line, cwd) {
    const { ended, failure, output } = this.#start(line, cwd)
    const [code, signal] = await ended
    if (code !== 0) throw failure(`ended with ${code ?? signal}`)
    return output()
  }

  /**
   * Starts a server, calls `use` once it has printed `listening`, and stops it with Ctrl-C.
   *
   * @type {(line: string, cwd: string, use: () => Promise<void>) => Promise<void>}
   */
  async whileServing(line, cwd, use) {
    const { child, ended, failure, pressControlC, output } = this.#start(line, cwd)
    const listens = new Promise((resolve) => {
      for (const stream of [child.stdout, child.stderr])
        stream.on('data', () => /\blistening\b/.test(output()) && resolve(true))
    })
    if (!(await Promise.race([listens, ended.then(() => false)]))) throw failure('ended before it listened')
    try {
      await use()
    } finally {
      pressControlC()
      await ended
    }
  }
}
