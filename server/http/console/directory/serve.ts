// The HTTP port of `varve console`. It has no users, and serves nothing without the token of its URL.
import type { IncomingMessage } from 'node:http'
import { bareHost, endpointText } from '../../../base/net/addresses.ts'
import { AdminServer } from '../../admin-server.ts'
import type { Answer } from '../../answer.ts'
import { UrlToken } from '../../url-token.ts'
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
  const token = new UrlToken()
  const answer = async (request: IncomingMessage): Promise<Answer | undefined> =>
    token.isIn(request.url) ? answerConsole(request, api) : refusalOf(request, 403, needsToken)
  const http = await AdminServer.listen({ host: bareHost(host), port, console: answer, onFault })
  const isAnywhere = ['0.0.0.0', '::'].includes(http.address.host)
  return {
    url: `http://${endpointText({ ...http.address, ...(isAnywhere && { host: '127.0.0.1' }) })}${token.path}/`,
    http
  }
}
