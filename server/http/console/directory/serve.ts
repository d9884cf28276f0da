// The HTTP port of `varve console`. It has no users: the page and its calls lie under a random path, so only someone who
// has the URL can read the data. Other accounts of the machine and other web sites do not.
import { randomBytes, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { bareHost, endpointText } from '../../../base/net/addresses.ts'
import { AdminServer } from '../../admin-server.ts'
import type { Answer } from '../../answer.ts'
import { answerConsole, refusalOf } from '../routes.ts'
import { DirectoryApi } from './api.ts'
import type { Follower } from './follower.ts'

export interface DirectoryPortOptions {
  readonly host: string
  readonly port: number
  readonly onFault: (error: unknown) => void
}

const needsToken = 'Open the whole URL that "varve console" has printed. It changes at each start.'

export async function serveDirectory(
  follower: Follower,
  { host, port, onFault }: DirectoryPortOptions
): Promise<{ readonly url: string; readonly http: AdminServer }> {
  const api = new DirectoryApi(follower)
  const base = Buffer.from(`/${randomBytes(16).toString('hex')}`)
  const answer = async (request: IncomingMessage): Promise<Answer | undefined> => {
    const { url = '' } = request
    const start = Buffer.from(url).subarray(0, base.length)
    if (start.length < base.length || !timingSafeEqual(start, base)) return refusalOf(request, 403, needsToken)
    // The links of the page are relative, so its URL has to end with a slash.
    if (url.length === base.length)
      return { status: 307, type: 'text/plain', body: '', headers: { location: `${base}/` } }
    return answerConsole(request, api, url.slice(base.length))
  }
  const http = await AdminServer.listen({ host: bareHost(host), port, console: answer, onFault })
  const isAnywhere = ['0.0.0.0', '::'].includes(http.address.host)
  return { url: `http://${endpointText({ ...http.address, ...(isAnywhere && { host: '127.0.0.1' }) })}${base}/`, http }
}
