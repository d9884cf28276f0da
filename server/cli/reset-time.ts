// `varve reset-time <dir>`: sets the time of a closed data directory back to the clock.

import { Command } from 'commander'
import { copying, type JsonFlag } from '../tooling/local/copying.ts'
import { keyFor } from '../tooling/local/storage-key.ts'
import { examples, print, printJson, say } from '../tooling/terminal/output.ts'

export const resetTimeCommand = (): Command =>
  new Command('reset-time')
    .description('set the time of a data directory back to the clock, after a wrong date has moved it ahead')
    .argument('<dir>', 'data directory that no process has open')
    .option('--json', 'print the result as one line of JSON')
    .addHelpText('after', examples('varve reset-time ./data'))
    .action(async (dir: string, { json }: JsonFlag) => {
      const key = await keyFor(dir)
      const reset = await copying('reset-time', ({ resetTime }, { signal }) => resetTime(dir, { ...key, signal }))
      if (reset === undefined) return
      const seconds = Math.round(reset.aheadMs / 1000)
      if (json) printJson(reset)
      else print(`the time of ${dir} ${seconds === 0 ? 'is not ahead of the clock' : `is set back by ${seconds} s`}`)
      if (seconds === 0) return
      say(`A ttl that was given while the time was ahead lasts up to ${seconds} s too long, so set it again.`)
      say(
        'Change feeds have to copy the entries again. Make a new backup, because earlier ones can have the wrong time.'
      )
    })
