// Fetches temporary credentials: from STS, from the services of a container or an instance, and from a program. An error
// never contains what a provider has returned.

import { exec } from 'node:child_process'
import { invalid } from '../../../base/errors.ts'
import { permissionFault } from '../../../base/permissions.ts'
import type { Disk } from '../../../disk/fs.ts'
import { type BucketCredentials, parseCredentials, parseEndpoint } from '../../../options/bucket.ts'
import { bucketError } from '../store.ts'
import { bodyText, type HttpReply, type HttpRequest, reasonOf, send } from './http.ts'
import type { ServerTime } from './server-time.ts'
import { type AwsSettings, readText, stsEndpoint, variable } from './settings.ts'
import { secretsOf, sign } from './signing.ts'
import { describeError, fieldOf } from './xml.ts'

export interface Context {
  readonly disk: Disk
  readonly settings: AwsSettings
  readonly timeoutMs: number
  readonly signal: AbortSignal
  readonly time: ServerTime
}

/** The parameters of STS that describe a role. */
export type Role = Readonly<Record<string, string | undefined>>

/** Outside of EC2, the address of the instance metadata often does not answer at all. */
const metadataTimeoutSeconds = 1

const transientErrors = new WeakSet<object>()

/** Whether a provider was unreachable or overloaded, so that another attempt may succeed. */
export const isTransientError = (error: unknown): boolean => transientErrors.has(error as object)

export function noCredentials(source: string, reason: string, isTransient = false): Error {
  const error = bucketError(`varve got no credentials for S3 from ${source}: ${reason}.`)
  if (isTransient) transientErrors.add(error)
  return error
}

export function checked(source: string, fields: unknown): BucketCredentials {
  const credentials = parseCredentials(fields)
  if (credentials === undefined) throw noCredentials(source, 'the access key or its secret is missing or malformed')
  return credentials
}

const fromFields = (source: string, field: (name: string) => unknown): BucketCredentials =>
  checked(source, {
    accessKeyId: field('AccessKeyId'),
    secretAccessKey: field('SecretAccessKey'),
    sessionToken: field('SessionToken') ?? field('Token'),
    expiration: field('Expiration')
  })

function fromJson(source: string, text: string): BucketCredentials {
  let fields: Record<string, unknown> | null
  try {
    fields = JSON.parse(text.trim())
  } catch {
    throw noCredentials(source, 'the answer is not JSON')
  }
  return fromFields(source, (name) => fields?.[name])
}

/** `corrects` returns whether it has removed the cause of a refusal. */
async function ask(
  source: string,
  request: HttpRequest,
  secrets: readonly (string | undefined)[],
  corrects?: (reply: HttpReply) => boolean
): Promise<string> {
  const { origin } = request.url
  const reply = await send(request).catch((error) => {
    throw noCredentials(source, `${origin} cannot be reached (${reasonOf(error)})`, true)
  })
  const { status } = reply
  const text = bodyText(reply)
  if (status === 200) return text
  const isTransient =
    status >= 500 || status === 429 || /^(Throttling|IDPCommunication)/.test(fieldOf(text, 'Code') ?? '')
  throw noCredentials(
    source,
    `${origin} answered ${describeError(status, text, secrets)}`,
    isTransient || corrects?.(reply)
  )
}

// The file is read each time, because Kubernetes replaces it.
const readToken = (source: string, disk: Disk, path: string): Promise<string> =>
  readText(disk, path).then(
    (text) => text.trim(),
    (error: Error) => Promise.reject(noCredentials(source, `its token cannot be read: ${error.message}`))
  )

async function fromSts(context: Context, role: Role, signer?: BucketCredentials): Promise<BucketCredentials> {
  const { settings, timeoutMs, signal } = context
  const { region } = settings
  const source = `the role ${role['RoleArn']}`
  const form = new URLSearchParams({ Version: '2011-06-15', RoleSessionName: 'varve' })
  for (const [name, value] of Object.entries(role)) if (value !== undefined) form.set(name, value)
  const body = form.toString()
  const url = stsEndpoint(settings)
  const plain = { method: 'POST', url, headers: { 'content-type': 'application/x-www-form-urlencoded' } } as const
  const signedMs = context.time.nowMs()
  const headers = signer ? await sign({ ...plain, service: 'sts', region, body }, signer, signedMs) : plain.headers
  const secrets = signer ? secretsOf(signer) : [role['WebIdentityToken']]
  const corrects = signer && ((reply: HttpReply): boolean => context.time.learn(reply, signedMs))
  const xml = await ask(source, { ...plain, headers, body: [Buffer.from(body)], timeoutMs, signal }, secrets, corrects)
  return fromFields(source, (name) => fieldOf(xml, name))
}

export const fromRole = (context: Context, role: Role, signer: BucketCredentials): Promise<BucketCredentials> =>
  fromSts(context, { Action: 'AssumeRole', ...role }, signer)

export async function fromWebIdentity(context: Context, role: Role, tokenFile: string): Promise<BucketCredentials> {
  if (role['RoleArn'] === undefined) throw noCredentials('the web identity', 'AWS_ROLE_ARN is not set')
  const token = await readToken('the web identity', context.disk, tokenFile)
  return fromSts(context, { Action: 'AssumeRoleWithWebIdentity', ...role, WebIdentityToken: token })
}

/** Loopback, and the agents of ECS and EKS. */
const containerHosts = /^(localhost|127(\.\d+){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])$/

/** Where a container gets its credentials, given the values of the two variables. */
export function containerUrl(relative: string | undefined, full: string | undefined): URL | undefined {
  if (relative !== undefined) return new URL(`http://169.254.170.2/${relative.replace(/^\//, '')}`)
  if (full === undefined) return undefined
  const url = parseEndpoint('AWS_CONTAINER_CREDENTIALS_FULL_URI', full)
  if (url.protocol === 'https:' || containerHosts.test(url.hostname)) return url
  throw invalid('AWS_CONTAINER_CREDENTIALS_FULL_URI must use https://, or name loopback or the agent of ECS or EKS.')
}

export async function fromContainer({ disk, timeoutMs, signal }: Context): Promise<BucketCredentials | undefined> {
  const source = 'the role of the container'
  const relative = variable('AWS_CONTAINER_CREDENTIALS_RELATIVE_URI')
  const url = containerUrl(relative, variable('AWS_CONTAINER_CREDENTIALS_FULL_URI'))
  if (url === undefined) return undefined
  const file = variable('AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE')
  const token = file === undefined ? variable('AWS_CONTAINER_AUTHORIZATION_TOKEN') : await readToken(source, disk, file)
  const headers = token === undefined ? {} : { authorization: token }
  return fromJson(
    source,
    await ask(source, { method: 'GET', url, headers, timeoutMs, signal, isDirect: true }, [token])
  )
}

/** Uses version 2 of the instance metadata service. */
export async function fromInstance({ settings, signal }: Context): Promise<BucketCredentials | undefined> {
  if (variable('AWS_EC2_METADATA_DISABLED')?.toLowerCase() === 'true') return undefined
  const source = 'AWS_ACCESS_KEY_ID, a profile or the role of an EC2 instance'
  const setting = (name: string) => variable(`AWS_${name.toUpperCase()}`) ?? settings.profile?.get(name)
  const isIpv6 = setting('ec2_metadata_service_endpoint_mode')?.toLowerCase() === 'ipv6'
  const address = setting('ec2_metadata_service_endpoint') ?? `http://${isIpv6 ? '[fd00:ec2::254]' : '169.254.169.254'}`
  const endpoint = parseEndpoint('AWS_EC2_METADATA_SERVICE_ENDPOINT', address)
  const timeoutMs = 1000 * (Math.max(0, Number(setting('metadata_service_timeout'))) || metadataTimeoutSeconds)
  const call = async (method: 'GET' | 'PUT', path: string, headers: Record<string, string>) => {
    const request = { method, url: new URL(path, endpoint), headers, timeoutMs, signal, isDirect: true }
    return (await ask(source, request, Object.values(headers))).trim()
  }
  const token = await call('PUT', '/latest/api/token', { 'x-aws-ec2-metadata-token-ttl-seconds': '300' })
  const get = (role: string) =>
    call('GET', `/latest/meta-data/iam/security-credentials/${role}`, { 'x-aws-ec2-metadata-token': token })
  return fromJson(source, await get(await get('')))
}

export async function fromProcess({ signal }: Context, source: string, command: string): Promise<BucketCredentials> {
  const output = await new Promise<string>((resolve, reject) => {
    exec(command, { signal, windowsHide: true }, (error, stdout) => {
      if (error === null) resolve(stdout)
      else reject(noCredentials(source, `its credential_process ended with ${error.signal ?? error.code}`))
    }).stdin?.end()
  }).catch((error: unknown) => {
    const fault = permissionFault(error, 'its credential_process')
    throw fault === undefined ? error : noCredentials(source, fault.slice(0, -1))
  })
  return fromJson(source, output)
}
