// Makes the calls of the console's page. A Buffer among the fields is sent in base64.
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import type { AdminServer } from '../../../../../server/http/admin-server.ts'

export type Sent = Readonly<Record<string, string | Buffer | undefined>>

export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')

export function callerOf(
  { address, path = '/' }: Pick<AdminServer, 'address'> & { readonly path?: string },
  headers: Readonly<Record<string, string>> = {}
) {
  return async (name: string, fields: Sent = {}) => {
    const sent = Object.entries(fields).map(([field, value]) => [
      field,
      Buffer.isBuffer(value) ? value.toString('base64') : value
    ])
    const asking = request({
      ...address,
      method: 'POST',
      path: `${path}console/${name}`,
      headers: { 'content-type': 'application/json', ...headers }
    })
    const [answer] = (await once(asking.end(JSON.stringify(Object.fromEntries(sent))), 'response')) as [IncomingMessage]
    return { status: answer.statusCode, ...JSON.parse(Buffer.concat(await answer.toArray()).toString()) }
  }
}

export type Call = ReturnType<typeof callerOf>

/** The answers of a call and of those that follow its cursors. */
export async function allSteps(call: Call, name: string, fields: Sent) {
  const steps = [await call(name, fields)]
  while (steps.at(-1).next !== undefined) steps.push(await call(name, { ...fields, from: steps.at(-1).next }))
  return steps
}
