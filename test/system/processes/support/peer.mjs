// A process that runs the functions which peers.ts sends.
import { readdirSync } from 'node:fs'
import { open } from '../../../../dist/lib/index.js'

const { path, options, account } = JSON.parse(process.argv[2])
if (account !== undefined) {
  // The account may have no right to read the code.
  for (const folder of ['database', 'backup', 'sharing/processes', 'sharing/rpc']) {
    const url = new URL(`../../../../dist/lib/${folder}/`, import.meta.url)
    for (const name of readdirSync(url)) if (name.endsWith('.js')) await import(new URL(name, url))
  }
  process.umask(account.umask)
  process.setgroups(account.groups)
  process.setgid(account.uid)
  process.setuid(account.uid)
}

const kept = {}
let opening
process.on('disconnect', () => process.exit())
process.on('message', async ({ id, code, argument }) => {
  try {
    opening ??= open(path, options)
    process.send({ id, result: await new Function(`return ${code}`)()(await opening, kept, argument) })
  } catch ({ code, message }) {
    process.send({ id, error: { code, message } })
  }
})
