// A child process that tells its parent the gaps of its event loop, and answers other questions. Both sides are here.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { GapWatch } from './gaps.mjs'
import { Profile } from './profile.mjs'

/** Returns the greeting of a new child that calls `answerParent`, with `ask`. */
async function greetingOf(child) {
  const failed = once(child, 'exit').then(() => Promise.reject(new Error(`${child.spawnargs.join(' ')} has ended.`)))
  const next = async () => (await Promise.race([once(child, 'message'), failed]))[0]
  const ask = (question, argument) => {
    child.send({ question, argument })
    return next()
  }
  return { ...(await next()), ask }
}

/** Starts a program that calls `answerParent`, runs the work with its greeting and `ask`, and ends it afterwards. */
export async function withWatched(program, options, work) {
  const execArgv = (process.env.VARVE_BENCH_NODE ?? '').split(' ').filter(Boolean)
  const child = fork(program, [JSON.stringify(options)], { execArgv })
  const ended = once(child, 'exit')
  try {
    return await work(await greetingOf(child))
  } finally {
    if (child.connected) child.disconnect()
    await ended
  }
}

/** Answers each question with the function of its name. `gaps` reports on the time since `watch`. */
export function answerParent(answers, greeting = {}) {
  let [watch, profile] = []
  const all = {
    ...answers,
    watch({ isProfiled } = {}) {
      profile = isProfiled ? new Profile() : undefined
      watch = new GapWatch()
    },
    async gaps() {
      const gaps = await watch.stop()
      const functionsIn = profile?.stop()
      for (const gap of gaps.busy) gap.functions = functionsIn?.(gap.startMs, gap.endMs)
      return gaps
    }
  }
  process.on('message', async ({ question, argument }) => process.send((await all[question](argument)) ?? null))
  process.on('disconnect', () => process.exit())
  process.send(greeting)
}
