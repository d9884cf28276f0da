// Serves the console of a directory in this process until the end of the test, as `varve console` does.
import { onTestFinished } from 'vitest'
import { Follower } from '../../../../../server/http/console/directory/follower.ts'
import { serveDirectory } from '../../../../../server/http/console/directory/serve.ts'
import { Ticks } from './ticks.ts'

export async function consoleOf(path: string) {
  const ticks = new Ticks()
  const follower = await Follower.open(path, ticks)
  const { url, http } = await serveDirectory(follower, { host: '127.0.0.1', port: 0, onFault: console.error })
  onTestFinished(() => http.stop().then(() => follower.close()))
  const call = async (name: string, fields: object = {}, base = url) => {
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(fields) }
    const response = await fetch(`${base}console/${name}`, init)
    return { status: response.status, ...JSON.parse(await response.text()) }
  }
  /** Lets one step of the history pass, and returns the state after it. */
  const step = async () => {
    await follower.idle()
    ticks.jump(4_000)
    ticks.pass(1)
    await follower.idle()
    return call('state')
  }
  return { url, call, step }
}
