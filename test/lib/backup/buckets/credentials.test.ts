// The sources of credentials. Each service of AWS is a mock on loopback, which its variable names.
import { execFile, execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { devNull } from 'node:os'
import { join } from 'node:path'
import { inspect, promisify } from 'node:util'
import { beforeEach, expect, test, vi } from 'vitest'
import { containerUrl } from '../../../../lib/backup/buckets/aws/providers.ts'
import { configuredEndpoint, readSettings } from '../../../../lib/backup/buckets/aws/settings.ts'
import type { Bucket } from '../../../../lib/backup/buckets/bucket.ts'
import { withDisk } from '../../../../lib/backup/copies/environment.ts'
import { type BucketOptions, parseEndpoint } from '../../../../lib/options/bucket.ts'
import { bucketAt, encryptionKey } from '../../../support/buckets/contract.ts'
import { isolatingVariables } from '../../../support/buckets/isolation.ts'
import { errorReply, type MockS3, startMockS3 } from '../../../support/buckets/mock-s3.ts'
import { type Received, type Reply, serveHttp, signatureOf } from '../../../support/buckets/servers.ts'
import { type HeldTime, holdTime } from '../../../support/buckets/time.ts'
import { atEnd } from '../../../support/cleanup.ts'
import { scratch } from '../../../support/directory.ts'
import { failureOf } from '../../support/databases.ts'

const hourMs = 3_600_000
let s3: MockS3
let time: HeldTime
/** The URL of the mock of STS and of the services of containers and instances. */
let aws: string
let awsFaults: Reply[]

/** Makes credentials that the mock of S3 accepts. All secrets contain "hush". */
function issue(accessKeyId: string) {
  const issued = { accessKeyId, secretAccessKey: `hush-${accessKeyId}`, sessionToken: `hush/token+${accessKeyId}=` }
  s3.accounts.set(accessKeyId, issued)
  return { ...issued, expiration: new Date(Date.now() + hourMs) }
}

function fieldsOf(name: string, tokenField: string): Record<string, string> {
  const { secretAccessKey, sessionToken, expiration } = issue(name)
  return {
    AccessKeyId: name,
    SecretAccessKey: secretAccessKey,
    [tokenField]: sessionToken,
    Expiration: expiration.toISOString()
  }
}

function answerSts(request: Received): Reply {
  const form = Object.fromEntries(new URLSearchParams(request.body.toString()))
  const { accessKeyId, isBy, timeMs } = signatureOf(request)
  const nowMs = Date.now() + s3.skewMs
  if (form['Action'] === 'AssumeRole' && Math.abs(timeMs - nowMs) > 300_000)
    return { ...errorReply(403, 'SignatureDoesNotMatch'), headers: { date: new Date(nowMs).toUTCString() } }
  if (form['Version'] !== '2011-06-15' || !form['RoleSessionName']) return errorReply(400, 'ValidationError')
  const signer = form['Action'] === 'AssumeRole' && isBy(`hush-${accessKeyId}`) && accessKeyId
  const caller = form['Action'] === 'AssumeRoleWithWebIdentity' ? form['WebIdentityToken'] : signer
  if (!caller) return errorReply(403, 'AccessDenied')
  const fields = Object.entries(fieldsOf(`${form['RoleArn']}-by-${caller}`, 'SessionToken'))
  return {
    status: 200,
    body: `<Credentials>${fields.map(([name, text]) => `<${name}>${text}</${name}>`).join('')}</Credentials>`
  }
}

function answerAws(request: Received): Reply {
  const { method, path, headers } = request
  const json = (name: string) => ({ status: 200, body: JSON.stringify(fieldsOf(name, 'Token')) })
  if (method === 'POST') return answerSts(request)
  if (path === '/container') return json(`container-${headers.authorization}`)
  const isForToken = method === 'PUT' && path === '/latest/api/token' && headers['x-aws-ec2-metadata-token-ttl-seconds']
  if (isForToken) return { status: 200, body: 'session' }
  if (headers['x-aws-ec2-metadata-token'] !== 'session') return { status: 401 }
  if (path === '/latest/meta-data/iam/security-credentials/') return { status: 200, body: 'node' }
  return path === '/latest/meta-data/iam/security-credentials/node' ? json('instance') : { status: 404 }
}

function setVariables(variables: Record<string, string>): void {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
}

function fileWith(content: string | Buffer): string {
  const path = join(scratch(), 'file')
  writeFileSync(path, content)
  return path
}

function keysOf(name: string): string {
  const { secretAccessKey, sessionToken } = issue(name)
  return `aws_access_key_id = ${name}\naws_secret_access_key=${secretAccessKey}\nAWS_SESSION_TOKEN = ${sessionToken} \n`
}

const opened = (options: BucketOptions = {}): Bucket => bucketAt(s3.url, options)

/** The access key with which a request succeeds. */
async function signer(bucket = opened()): Promise<string | undefined> {
  await bucket.get('o')
  return /Credential=([^/]+)/.exec(s3.requests.at(-1)?.headers.authorization ?? '')?.[1]
}

async function expectFailure(text: string, bucket = opened()): Promise<void> {
  const error = await failureOf(() => bucket.get('o'))
  expect(error).toMatchObject({ code: 'VARVE_BUCKET', message: expect.stringContaining(text) })
  expect(inspect([error, bucket], { depth: null, showHidden: true })).not.toMatch(/hush|5a ?5a ?5a/)
}

beforeEach(async () => {
  time = holdTime()
  s3 = await startMockS3()
  awsFaults = []
  const { endpoint, close } = await serveHttp((request) => awsFaults.shift() ?? answerAws(request))
  aws = endpoint
  for (const cleanup of [s3.close, close, vi.unstubAllEnvs]) atEnd(cleanup)
  setVariables({
    AWS_ENDPOINT_URL_S3: s3.options.endpoint,
    AWS_ENDPOINT_URL_STS: aws,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: aws
  })
})

test('each source comes before the ones that were there already', async () => {
  setVariables({ AWS_CONFIG_FILE: devNull })
  await expectFailure('There are no credentials')
  setVariables({ AWS_EC2_METADATA_DISABLED: 'false' })
  expect(await signer()).toBe('instance')
  setVariables({ AWS_CONTAINER_CREDENTIALS_FULL_URI: `${aws}/container`, AWS_CONTAINER_AUTHORIZATION_TOKEN: 'ecs' })
  expect(await signer()).toBe('container-ecs')
  setVariables({ AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: fileWith('eks\n') })
  expect(await signer()).toBe('container-eks')
  setVariables({ AWS_WEB_IDENTITY_TOKEN_FILE: fileWith('jwt\n'), AWS_ROLE_ARN: 'role' })
  expect(await signer()).toBe('role-by-jwt')
  setVariables({ AWS_CONFIG_FILE: fileWith(`[default]\n${keysOf('config')}[profile work]\n${keysOf('work')}`) })
  expect(await signer()).toBe('config')
  setVariables({ AWS_SHARED_CREDENTIALS_FILE: fileWith(`[default]\n${keysOf('shared')}`) })
  expect(await signer()).toBe('shared')
  setVariables({ AWS_PROFILE: 'work' })
  expect(await signer()).toBe('work')
  const { secretAccessKey, sessionToken } = issue('variable')
  setVariables({
    AWS_ACCESS_KEY_ID: 'variable',
    AWS_SECRET_ACCESS_KEY: `${secretAccessKey}\r\n`,
    AWS_SESSION_TOKEN: sessionToken
  })
  expect(await signer()).toBe('variable')
  expect(await signer(opened({ profile: 'default' }))).toBe('shared')
  expect(await signer(opened({ profile: 'default', credentials: issue('option') }))).toBe('option')
})

test('a profile may be saved with a BOM, CRLF and comments', async () => {
  const text = `\ufeff[ default ] # mine\n; region = a\ns3 =\n  region = b\nregion = eu-north-1 # c\n${keysOf('saved')}`
  setVariables({ AWS_CONFIG_FILE: fileWith(text.replaceAll('\n', '\r\n')) })
  s3.region = 'eu-north-1'
  expect([await signer(), s3.requests.length]).toEqual(['saved', 1])
})

test('a profile in UTF-16 is refused', async () => {
  setVariables({ AWS_CONFIG_FILE: fileWith(Buffer.from(`\ufeff[default]\n${keysOf('saved')}`, 'utf16le')) })
  await expect(signer()).rejects.toThrow('Save the file as UTF-8')
})

test.each([20, -20])('a role is assumed with a clock that is %d minutes off, and after its correction', async (off) => {
  setVariables({ AWS_CONFIG_FILE: fileWith(`[default]\nrole_arn = a\nsource_profile = default\n${keysOf('own')}`) })
  const bucket = opened()
  for (const skewMs of [off * 60_000, 0]) {
    s3.skewMs = skewMs
    expect(await signer(bucket)).toBe('a-by-own')
    time.advance(2 * hourMs)
  }
})

test('profiles assume roles and run programs, or say why they cannot', async () => {
  const printing = (text: string) => `${process.platform === 'win32' ? 'type' : 'cat'} "${fileWith(text)}"`
  const profiles = {
    own: `role_arn = a\nsource_profile = own\n${keysOf('own')}`,
    web: `role_arn = b\nweb_identity_token_file = ${fileWith('jwt')}`,
    chain: 'role_arn = c\nsource_profile = web',
    ec2: 'role_arn = d\ncredential_source = Ec2InstanceMetadata',
    program: `credential_process = ${printing(JSON.stringify({ Version: 1, ...fieldsOf('program', 'SessionToken') }))}`,
    garbled: `credential_process = ${printing('hush')}`,
    failing: 'credential_process = echo hush >&2 && exit 3',
    loop: 'role_arn = e\nsource_profile = loop',
    half: 'aws_access_key_id = hush',
    sso: 'sso_session = company'
  }
  const config = Object.entries(profiles).map(([name, text]) => `[profile ${name}]\n${text}\n`)
  setVariables({ AWS_CONFIG_FILE: fileWith(config.join('')), AWS_EC2_METADATA_DISABLED: 'false' })
  const signers = { own: 'a-by-own', chain: 'c-by-b-by-jwt', ec2: 'd-by-instance', program: 'program' }
  for (const [profile, name] of Object.entries(signers)) expect(await signer(opened({ profile }))).toBe(name)
  const faults = {
    garbled: 'not JSON',
    failing: 'ended with 3',
    loop: 'leads back',
    half: 'missing',
    sso: 'sign-in',
    none: 'has it'
  }
  for (const [profile, text] of Object.entries(faults)) await expectFailure(text, opened({ profile }))
})

test('a web identity is renewed with the current token, also if STS is busy', async () => {
  const path = fileWith('first')
  setVariables({ AWS_WEB_IDENTITY_TOKEN_FILE: path, AWS_ROLE_ARN: 'role' })
  const bucket = opened()
  expect(await signer(bucket)).toBe('role-by-first')
  writeFileSync(path, 'second')
  time.advance(hourMs)
  awsFaults = [{ status: 503 }, errorReply(400, 'Throttling')]
  expect(await signer(bucket)).toBe('role-by-second')
  writeFileSync(path, 'hush')
  awsFaults = [errorReply(400, 'InvalidIdentityToken', 'hush is invalid')]
  await expectFailure('InvalidIdentityToken')
})

test('a function is called once for many requests, before the expiry, and after a refusal', async () => {
  let calls = 0
  const bucket = opened({
    credentials: () => (++calls === 2 ? Promise.reject(new Error('down')) : issue(`call${calls}`))
  })
  await Promise.all([signer(bucket), signer(bucket)])
  time.advance(hourMs - 301_000)
  expect([await signer(bucket), calls]).toEqual(['call1', 1])
  time.advance(1000)
  expect([await signer(bucket), await signer(bucket), calls]).toEqual(['call1', 'call1', 2])
  time.advance(10_000)
  expect([await signer(bucket), await signer(bucket)]).toEqual(['call1', 'call3'])
  s3.accounts.delete('call3')
  expect(await signer(bucket)).toBe('call4')
})

test('a function that hangs or throws, and a server that repeats secrets, give errors without them', async () => {
  await expectFailure('no answer within', opened({ credentials: () => new Promise(() => time.advance(60_000)) }))
  await expectFailure('threw SyntaxError', opened({ credentials: () => JSON.parse('hush') }))
  const credentials = issue('hush-id')
  s3.fault = errorReply(403, 'SignatureDoesNotMatch', JSON.stringify(credentials))
  await expectFailure('SignatureDoesNotMatch', opened({ credentials, encryptionKey }))
})

test('the endpoint may come from a profile or its services', async () => {
  const config = `[default]\nendpoint_url = ${aws}/all\nservices = own\n[services own]\ns3 =\n  endpoint_url = ${aws}/s3\n`
  setVariables({
    AWS_CONFIG_FILE: fileWith(config),
    AWS_ENDPOINT_URL: '',
    AWS_ENDPOINT_URL_S3: '',
    AWS_ENDPOINT_URL_STS: ''
  })
  const settings = await withDisk((disk) => readSettings(disk, {}))
  expect(configuredEndpoint(settings, 's3')?.pathname).toBe('/s3')
  expect(configuredEndpoint(settings, 'sts')?.pathname).toBe('/all')
})

test('the URL of the credentials of a container is local or uses TLS', () => {
  expect(containerUrl('/v2/id', aws)?.pathname).toBe('/v2/id')
  expect(containerUrl(undefined, 'https://example.com/a')?.host).toBe('example.com')
  expect(() => containerUrl(undefined, 'http://example.com/a')).toThrow('must use https://')
})

test('tests and their child processes have no endpoint but those that they name', async () => {
  vi.unstubAllEnvs()
  expect(Object.fromEntries(Object.entries(process.env).filter(([name]) => name.startsWith('AWS_')))).toEqual(
    isolatingVariables
  )
  expect(() => parseEndpoint('it', process.env['AWS_ENDPOINT_URL'])).toThrow('must be a URL')
  const args = ['-p', 'JSON.stringify(process.env)']
  const options = { env: { AWS_ENDPOINT_URL: aws }, encoding: 'utf8' } as const
  const { stdout } = await promisify(execFile)(process.execPath, args, options)
  for (const text of [stdout, execFileSync(process.execPath, args, options)]) {
    expect(JSON.parse(text)).toMatchObject({ ...isolatingVariables, ...options.env })
  }
})
