// A process that runs the functions which peers.ts sends.
const { library, path, options, account } = JSON.parse(process.argv[2])
const { open } = await import(library)
if (account !== undefined) {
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
