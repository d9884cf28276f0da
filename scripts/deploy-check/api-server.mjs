// A control plane of Kubernetes on loopback: etcd, the API server and the controllers of StatefulSets. It has no nodes,
// so pods are created and admitted, but never run. The programs come from conda-forge.
import { spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeCertificates } from '../support/certificates.mjs'
import { CondaEnvironment } from '../support/conda.mjs'

const programs = new CondaEnvironment('kubernetes', ['kubernetes-server=1.34', 'kubernetes-client=1.34', 'etcd'])
const program = (name) => join(programs.directory, 'bin', name)
const waitMs = 300_000

/** Installs the programs if necessary. Returns false if that fails. */
export const installKubernetes = () => programs.install()

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => server.address().port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}

export class ControlPlane {
  directory = mkdtempSync(join(tmpdir(), 'varve-kubernetes-'))
  #children = new Map()
  #at = (...names) => join(this.directory, ...names)

  async start() {
    const [client, peer, port] = await freePorts(3)
    const [etcd, peers] = [`http://127.0.0.1:${client}`, `http://127.0.0.1:${peer}`]
    const [ca, cert, key] = ['ca', 'cert', 'key'].map((name) => this.#at('own', `${name}.pem`))
    makeCertificates(this.#at('own'), ['127.0.0.1'])
    const token = randomBytes(16).toString('hex')
    writeFileSync(this.#at('tokens'), `${token},admin,1,system:masters\n`)
    const kubeconfig = {
      clusters: [{ name: 'own', cluster: { server: `https://127.0.0.1:${port}`, 'certificate-authority': ca } }],
      users: [{ name: 'own', user: { token } }],
      contexts: [{ name: 'own', context: { cluster: 'own', user: 'own' } }],
      'current-context': 'own'
    }
    writeFileSync(this.#at('kubeconfig'), JSON.stringify({ apiVersion: 'v1', kind: 'Config', ...kubeconfig }))
    this.#spawn('etcd', {
      'data-dir': this.#at('etcd'),
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': peers,
      'initial-advertise-peer-urls': peers,
      'initial-cluster': `default=${peers}`
    })
    this.#spawn('kube-apiserver', {
      'etcd-servers': etcd,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': port,
      'tls-cert-file': cert,
      'tls-private-key-file': key,
      'token-auth-file': this.#at('tokens'),
      'authorization-mode': 'RBAC',
      'service-cluster-ip-range': '10.96.0.0/24',
      'service-account-issuer': 'https://127.0.0.1',
      'service-account-key-file': cert,
      'service-account-signing-key-file': key
    })
    await this.until('the API server answers', () => this.kubectl(['get', 'namespace', 'default']).status === 0)
    this.#spawn('kube-controller-manager', {
      kubeconfig: this.#at('kubeconfig'),
      controllers: 'statefulset,serviceaccount,disruption',
      'leader-elect': false,
      'secure-port': 0
    })
  }

  get #flags() {
    return [`--kubeconfig=${this.#at('kubeconfig')}`, `--cache-dir=${this.#at('cache')}`]
  }

  kubectl(args, input) {
    return spawnSync(program('kubectl'), [...this.#flags, ...args], { cwd: this.directory, input, encoding: 'utf8' })
  }

  /** Starts a script that passes its last arguments on to kubectl. */
  startScript(path, args) {
    const env = { ...process.env, PATH: `${program('')}:${process.env.PATH}` }
    return spawn(path, [...args, ...this.#flags], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  }

  /** Throws if a program ends, or if the condition does not hold in time. */
  async until(what, holds) {
    for (const end = Date.now() + waitMs; !holds(); await sleep(1000)) {
      const [ended] = [...this.#children].find(([, child]) => child.exitCode !== null) ?? []
      if (ended === undefined && Date.now() < end) continue
      const log = readFileSync(this.#at(`${ended ?? [...this.#children.keys()].at(-1)}.log`), 'utf8')
      throw new Error(`Waited in vain until ${what}:\n${log.slice(-2000)}`)
    }
  }

  async stop() {
    const running = [...this.#children.values()].filter((child) => child.exitCode === null && child.kill('SIGKILL'))
    await Promise.all(running.map((child) => once(child, 'exit')))
    rmSync(this.directory, { recursive: true, force: true })
  }

  #spawn(name, flags) {
    const log = openSync(this.#at(`${name}.log`), 'w')
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
    this.#children.set(name, spawn(program(name), args, { stdio: ['ignore', log, log] }))
  }
}
