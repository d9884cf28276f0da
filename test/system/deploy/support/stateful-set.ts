// StatefulSet: runs the pods of deploy/k8s as processes, each in its own network and mount namespaces. Their command,
// variables, mounts and readiness probe come from the manifest. It implements the commands of kubectl that the manual uses.
//
// Unlike Kubernetes, it updates the files of a secret at once, and a pod keeps its IP address.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { parse } from 'yaml'
import { Network } from '../../../../scripts/support/network/network.mjs'
import { program, root, tracked } from '../../../support/varve.ts'

export interface Outcome {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

interface Pod {
  log: string
  isDeleted: boolean
  process?: ChildProcess
  /** Resolves once the pod is deleted and its container has ended. */
  ended?: Promise<void>
}

type Secret = Record<string, string>

const manifests = join(root, 'deploy', 'k8s')
const { metadata, spec } = parse(readFileSync(join(manifests, 'statefulset.yaml'), 'utf8'))
const [container] = spec.template.spec.containers
const podsMax = 4
const restartMs = 2_000

const podName = (index: number): string => `${metadata.name}-${index}`
const indexIn = (name = ''): number => Number(name.split('-').at(-1))
const commandIn = (patchFile = ''): string[] =>
  parse(readFileSync(join(root, patchFile), 'utf8')).spec.template.spec.containers[0].command
const printed = (stdout = ''): Outcome => ({ code: 0, stdout, stderr: '' })

export async function outcomeOf(child: ChildProcess, input = ''): Promise<Outcome> {
  child.stdin?.on('error', () => {}).end(input)
  const streams = [child.stdout, child.stderr].map((stream) => (stream === null ? '' : text(stream)))
  const [[code], stdout = '', stderr = ''] = await Promise.all([once(child, 'close'), ...streams])
  return { code, stdout, stderr }
}

export class StatefulSet {
  readonly pods = new Map<number, Pod>()
  readonly #directory: string
  readonly #network = new Network(podsMax, tracked)
  readonly #secrets = new Map<string, Secret>()
  /** The claims that are deleted as soon as their pods are. */
  readonly #terminating = new Set<number>()
  /** The command of new pods. */
  #command: readonly string[] = container.command

  /** File names in the arguments of kubectl are relative to `directory`. */
  constructor(directory: string) {
    this.#directory = directory
    cpSync(join(manifests, 'config.yaml'), join(this.#folder('config'), 'config.yaml'))
    writeFileSync(join(this.#folder('bin'), 'varve'), `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`, {
      mode: 0o755
    })
  }

  async kubectl(args: readonly string[], input = ''): Promise<Outcome> {
    const [verb, kind, name] = args
    if (verb === 'exec') {
      const end = args.indexOf('--')
      return outcomeOf(this.#spawn(indexIn(args[end - 1]), args.slice(end + 1)), input)
    }
    if (verb === 'create' && kind === 'secret') return this.#createSecret(args, input)
    if (verb === 'apply') this.#command = container.command
    if (verb === 'replace') this.#store(...(JSON.parse(input) as [string, Secret]))
    else if (verb === 'apply') await this.#scale(spec.replicas)
    else if (verb === 'patch' && kind === 'statefulset') this.#command = commandIn(args.at(-1))
    else if (verb === 'scale') await this.#scale(Number(name?.replace('--replicas=', '')))
    else if (verb === 'rollout' && kind === 'status') await this.#ready()
    else if (verb === 'delete' && kind === 'secret') expect(this.#secrets.delete(name ?? '')).toBe(true)
    else if (verb === 'delete' && kind === 'pvc') this.#deleteClaim(name ?? '', !args.includes('--wait=false'))
    else if (verb === 'delete' && kind === 'pod')
      await Promise.all(
        args
          .slice(2)
          .map(indexIn)
          .map((index) => this.#stop(index).then(() => this.#start(index)))
      )
    else throw new Error(`The rehearsal does not know "kubectl ${args.join(' ')}".`)
    return printed()
  }

  async close(): Promise<void> {
    await Promise.all([...this.pods.keys()].map((index) => this.#stop(index, 'SIGKILL')))
    this.#network.close()
  }

  #folder(...names: readonly string[]): string {
    const path = join(this.#directory, 'cluster', ...names)
    mkdirSync(path, { recursive: true })
    return path
  }

  #createSecret([, , , name = '', ...flags]: readonly string[], input: string): Outcome {
    const files = flags.filter((flag) => flag.startsWith('--from-file=')).map((flag) => flag.split('='))
    const contentOf = (path: string) =>
      path === '/dev/stdin' ? input : readFileSync(resolve(this.#directory, path), 'utf8')
    const secret = Object.fromEntries(files.map(([, key, path = '']) => [key, contentOf(path)]))
    if (flags.includes('--dry-run=client')) return printed(JSON.stringify([name, secret]))
    expect(this.#secrets.has(name), `the secret ${name} exists`).toBe(false)
    this.#store(name, secret)
    return printed()
  }

  #store(name: string, secret: Secret): void {
    this.#secrets.set(name, secret)
    for (const [key, content] of Object.entries(secret)) {
      const path = join(this.#folder('secrets', name), key)
      writeFileSync(`${path}.new`, content, { mode: 0o440 })
      renameSync(`${path}.new`, path)
    }
  }

  #deleteClaim(name: string, waits: boolean): void {
    const index = indexIn(name)
    expect(name).toBe(`${spec.volumeClaimTemplates[0].metadata.name}-${podName(index)}`)
    if (!this.pods.has(index)) rmSync(this.#folder('claims', podName(index)), { recursive: true })
    else if (waits) throw new Error(`kubectl would wait for ever, because a pod uses ${name}.`)
    else this.#terminating.add(index)
  }

  async #scale(replicas: number): Promise<void> {
    for (let index = spec.ordinals.start; index <= podsMax; index++) {
      if (index > replicas) await this.#stop(index)
      else if (!this.pods.has(index)) this.#start(index)
    }
  }

  async #ready(): Promise<void> {
    const { path, port: name } = container.readinessProbe.httpGet
    const { containerPort } = container.ports.find((port: { name: string }) => port.name === name)
    for (const [index, pod] of this.pods) {
      const url = `http://${this.#network.addressOf(index)}:${containerPort}${path}`
      const probe = async (): Promise<string> => {
        const { code } = await outcomeOf(this.#network.spawn(0, ['curl', '-sf', '-m', '5', '--noproxy', '*', url]))
        return code === 0 ? 'ready' : pod.log
      }
      await expect.poll(probe, { interval: 500 }).toBe('ready')
    }
  }

  #start(index: number): void {
    const pod: Pod = { log: '', isDeleted: false }
    const command = this.#command
    const run = async (): Promise<void> => {
      while (!pod.isDeleted) {
        pod.process = this.#spawn(index, command, '2>&1')
        pod.process.stdout?.on('data', (chunk) => (pod.log += chunk))
        await once(pod.process, 'close')
        if (!pod.isDeleted) await sleep(restartMs)
      }
    }
    pod.ended = run()
    this.pods.set(index, pod)
  }

  async #stop(index: number, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const pod = this.pods.get(index)
    if (pod === undefined) return
    pod.isDeleted = true
    pod.process?.kill(signal)
    await pod.ended
    this.pods.delete(index)
    if (this.#terminating.delete(index)) rmSync(this.#folder('claims', podName(index)), { recursive: true })
  }

  #variablesOf(index: number): string[] {
    const fields: Secret = {
      'metadata.name': podName(index),
      "metadata.labels['apps.kubernetes.io/pod-index']": String(index)
    }
    // The container runtime sets this HOME for an account that the image does not know.
    const env: Secret = { HOME: '/', PATH: `${this.#folder('bin')}:/usr/bin:/bin` }
    for (const { secretRef } of container.envFrom) Object.assign(env, this.#secrets.get(secretRef.name))
    for (const { name, value, valueFrom } of container.env)
      env[name] =
        value?.replace(/\$\((\w+)\)/g, (_: string, other: string) => env[other]) ?? fields[valueFrom.fieldRef.fieldPath]
    return Object.entries(env).map(([name, value]) => `${name}=${value}`)
  }

  /** Pairs of a folder and its place. The pod gets its own parents of the mount points, and keeps the /tmp of the machine. */
  #mountsOf(index: number): string[][] {
    const own = (path: string): string => this.#folder('roots', podName(index), path)
    const hosts = Array.from({ length: podsMax }, (_, i) => i + 1).map(
      (each) => `${this.#network.addressOf(each)} ${podName(each)}.${spec.serviceName}\n`
    )
    writeFileSync(join(own('etc'), 'hosts.new'), `127.0.0.1 localhost\n${hosts.join('')}`)
    renameSync(join(own('etc'), 'hosts.new'), join(own('etc'), 'hosts'))
    writeFileSync(join(own('etc'), 'nsswitch.conf'), 'hosts: files\n')
    const volumes = container.volumeMounts.flatMap(({ name, mountPath }: Secret) => {
      const { secret, configMap, emptyDir } =
        spec.template.spec.volumes.find((one: Secret) => one['name'] === name) ?? {}
      if (emptyDir) return []
      own(mountPath ?? '')
      const names = secret ? ['secrets', secret.secretName] : configMap ? ['config'] : ['claims', podName(index)]
      return [[this.#folder(...names), mountPath]]
    })
    return [...['/etc', '/run', '/var/lib'].map((path) => [own(path), path]), ...volumes]
  }

  #spawn(index: number, command: readonly string[], redirection = ''): ChildProcess {
    const mounts = this.#mountsOf(index).map(([from, to]) => `mount -n --bind "${from}" "${to}"`)
    const script = [...mounts, `exec env -i "$@" ${redirection}`].join('\n')
    const isolated = ['unshare', '--mount', '--propagation', 'private', 'sh', '-ec', script, 'pod']
    return this.#network.spawn(index, [...isolated, ...this.#variablesOf(index), ...command])
  }
}
