// The failures of requests to etcd, with messages that say what to do.
import { fieldsOf } from '../../../../lib/internal/base.ts'
import { certificateCause, handshakeCause } from '../../../base/net/tls-causes.ts'

export interface EtcdError extends Error {
  /** `member`: another member, or a later attempt, may succeed. `token`: a new login may. `request`: neither helps. */
  readonly blame: 'member' | 'token' | 'request'
}

export const etcdError = (blame: EtcdError['blame'], message: string): EtcdError =>
  Object.assign(new Error(message), { blame })

export const blameOf = (error: unknown): EtcdError['blame'] | undefined => (error as EtcdError | undefined)?.blame

const answers: readonly (readonly [RegExp, EtcdError['blame'], advice: string])[] = [
  [/invalid auth token|revision of auth store is old/, 'token', 'Check --auth-token of etcd.'],
  [/user name is empty/, 'token', 'It needs a login: set shards.etcd_user and shards.etcd_password.'],
  [/authentication failed/, 'request', 'Check shards.etcd_user and shards.etcd_password.'],
  [/permission denied/, 'request', 'Grant shards.etcd_user readwrite on the prefix shards.etcd_prefix.'],
  [/CommonName/, 'request', 'With logins, etcd needs a shards.etcd_cert without a common name.'],
  [/database space exceeded/, 'request', 'Compact and defragment etcd, then run "etcdctl alarm disarm".'],
  [/lease not found|compacted/, 'request', 'Try again.'],
  [/no leader|timed out|leader changed/, 'member', 'Check that a majority of its members runs.'],
  [/HTTP request to an HTTPS/, 'member', 'Write https:// in shards.etcd_endpoints.'],
  [/connection (error|closed)|tls:/, 'member', 'Its JSON gateway needs a server certificate that also has clientAuth.']
]
const otherAdvice = 'Check that this is the client port of etcd 3.4 or later, with --enable-grpc-gateway.'

/** `answer` is parsed JSON or a text. A stream has its error one level deeper than a single answer. */
export function answerError(endpoint: string, answer: unknown): EtcdError {
  const { error, message = fieldsOf(error)['message'] ?? error ?? answer } = fieldsOf(answer)
  const text = typeof message === 'string' ? message.trim() : JSON.stringify(message)
  const [, blame = 'member', advice = otherAdvice] = answers.find(([pattern]) => pattern.test(text)) ?? []
  return etcdError(blame, `etcd at ${endpoint} has answered ${JSON.stringify(text.slice(0, 200))}. ${advice}`)
}

function connectionCause(error: NodeJS.ErrnoException, isTls: boolean): string {
  const { code = '', message } = error
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return 'has a certificate for another host. Use one of its names in shards.etcd_endpoints'
  if (code === 'CERT_HAS_EXPIRED') return 'has an expired certificate or CA. Renew it'
  if (/alert.*(certificate|unknown ca)/.test(message))
    return 'needs a client certificate from its own CA. Check shards.etcd_cert and shards.etcd_key'
  if (/CERT|SIGNATURE|^UNSPECIFIED$/.test(code))
    return `has a certificate that ${certificateCause(code, 'shards.etcd_ca')}`
  if (!/^(ECONNRESET|EPIPE|EPROTO|ERR_SSL|HPE_)/.test(code))
    return `cannot be reached (${code || message}). Start it, or correct shards.etcd_endpoints`
  const advice = isTls ? 'uses TLS, and accepts shards.etcd_cert' : 'does not need https://'
  return `has closed the connection (${handshakeCause(error)}). Check that it runs, ${isTls ? '' : 'and '}${advice}`
}

export const connectionError = (endpoint: string, error: Error): EtcdError =>
  etcdError('member', `etcd at ${endpoint} ${connectionCause(error, endpoint.startsWith('https:'))}.`)
