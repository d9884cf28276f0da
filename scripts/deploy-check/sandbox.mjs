// Runs Terraform and the real AWS provider on a copy of the module, against moto, a mock of the API of AWS. They share
// a network namespace that has only a loopback device, so no call can reach an account.
import { spawn, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { CondaEnvironment } from '../support/conda.mjs'
import { inRoot, output } from '../support/project.mjs'

const packages = ['terraform=1.15', 'terraform-provider-aws=6.46', 'moto=5', 'flask', 'flask-cors']
const programs = new CondaEnvironment('terraform', packages)
const namespaces = ['--net', '--map-root-user']
const port = '5000'

// Unlike EC2, moto never frees the address of a terminated instance, so no node could be replaced. On a busy machine
// some of its replies are cut off, so the provider needs several attempts.
const override = `provider "aws" {
  max_retries = 6
}

resource "aws_instance" "node" {
  private_ip = null
}
`

/** Installs the programs from conda-forge if necessary. Returns false if this machine cannot run them in isolation. */
export const installPrograms = () =>
  output('unshare', [...namespaces, 'ip', 'link']) !== undefined && programs.install()

export class Sandbox {
  directory = mkdtempSync(join(tmpdir(), 'varve-terraform-'))
  #moto
  #env = {
    PATH: `${join(programs.directory, 'bin')}:${process.env.PATH}`,
    HOME: this.directory,
    CHECKPOINT_DISABLE: '1',
    TF_INPUT: '0',
    TF_CLI_ARGS: '-no-color',
    TF_IN_AUTOMATION: '1',
    AWS_ACCESS_KEY_ID: 'mock',
    AWS_SECRET_ACCESS_KEY: 'mock',
    AWS_REGION: 'eu-central-1',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: `http://127.0.0.1:${port}`,
    // The provider puts the number of the account before the host of some calls. No such name resolves.
    HTTP_PROXY: `http://127.0.0.1:${port}`
  }

  async start() {
    const isOwn = (path) => /\.terraform|tfstate|tfvars$|artefact$/.test(path)
    cpSync(inRoot('terraform'), this.directory, { recursive: true, filter: (path) => !isOwn(path) })
    mkdirSync(join(this.directory, 'artefact'))
    for (const arch of ['arm64', 'x64'])
      writeFileSync(join(this.directory, 'artefact', `varve-linux-${arch}.tar.gz`), 'an archive')
    // moto logs each request to a file, because nothing reads a pipe while Terraform runs.
    const line = `ip link set lo up && exec moto_server --host 127.0.0.1 --port ${port} 2>moto.log`
    this.#moto = spawn('unshare', [...namespaces, 'sh', '-c', line], {
      cwd: this.directory,
      env: this.#env,
      stdio: 'ignore'
    })
    const log = join(this.directory, 'moto.log')
    const logged = () => (existsSync(log) ? readFileSync(log, 'utf8') : '')
    while (!logged().includes('Running on')) {
      if (this.#moto.exitCode !== null) throw new Error(`moto did not start: ${logged()}`)
      await sleep(100)
    }
    this.succeed('init', `-plugin-dir=${join(programs.directory, 'plugins')}`)
  }

  /** Changes the copy so that moto can run it. Call this after the checks of the unchanged module. */
  adaptToMoto() {
    writeFileSync(join(this.directory, 'moto_override.tf'), override)
  }

  /** Runs Terraform, and returns its exit code and output. */
  run(...args) {
    return this.#run(args)
  }

  /** Runs Terraform with this input, and returns its output. */
  answer(input, ...args) {
    return this.#run(args, input).text
  }

  #run(args, input) {
    const inside = ['--target', String(this.#moto.pid), '--net', '--user', '--preserve-credentials', 'terraform']
    const options = { cwd: this.directory, env: this.#env, encoding: 'utf8', input, maxBuffer: 1 << 28 }
    const { status, stdout, stderr } = spawnSync('nsenter', [...inside, ...args], options)
    return { status, text: `${stdout}${stderr}`, json: () => JSON.parse(stdout) }
  }

  /** Like `run`, but throws if Terraform fails. */
  succeed(...args) {
    const result = this.run(...args)
    if (result.status !== 0) throw new Error(`terraform ${args[0]}: ${result.text.slice(-3_000)}`)
    return result
  }

  close() {
    this.#moto?.kill()
    rmSync(this.directory, { recursive: true, force: true })
  }
}
