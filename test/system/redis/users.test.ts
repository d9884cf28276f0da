// Compares the commands, keys and channels of imported users with what ACL DRYRUN of their source says.
import { createHash } from 'node:crypto'
import { beforeAll, expect, test } from 'vitest'
import { displayNameOf, withSubcommands } from '../../../server/base/protocol/description.ts'
import { canRun } from '../../../server/core/auth/command-rules.ts'
import { commands } from '../../../server/core/commands/table.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { startServer } from '../../server/cli/support/local-server.ts'
import { askLines, connectTo } from '../../server/support/ask.ts'
import { useCheapHashes } from '../../server/support/users.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { products, redis7 } from './support/products.ts'

const wordsIn = (reply: string): string[] => reply.split(' ').filter((word) => !/^[*$]\d/.test(word))
const runnable = withSubcommands(commands).filter(({ subcommands, arity }) => subcommands === undefined || arity !== -2)
const hash = `#${createHash('sha256').update('pw').digest('hex')}`
const usual = ['+@all', '-@all', '+@write', '+@admin', '+@all -@read', '+@all -@dangerous', '+command -command|docs']

const grants = ['~y* &y*', '%R~x', '%W~x*', '%R~x* %W~x', '~x?* &x?*']
/** Requests with the name `x` at each position, and those in which an option names a key or changes its use. */
const withName = [
  ...runnable.flatMap(({ name, arity }) => {
    // With an unknown option, MIGRATE is refused before it has keys.
    const count = Math.abs(arity) - name.split(' ').length + (arity < 0 && name !== 'MIGRATE' ? 1 : 0)
    return Array.from({ length: count }, (_, at) => `${name}${' 1'.repeat(at)} x${' 1'.repeat(count - at - 1)}`)
  }),
  ...['SET x 1 GET', 'SET x 1 NX', 'MSET 1 1 x 1', 'SORT 1 STORE x', 'BITFIELD x GET u8 0', 'BITFIELD x SET u8 0 1'],
  ...['GEORADIUS 1 1 1 1 m STORE x', 'GEORADIUSBYMEMBER 1 1 1 m STOREDIST x', 'MIGRATE 1 1  0 1 KEYS 1 x'],
  ...['XREAD STREAMS 1 x 0 0', 'XREADGROUP GROUP 1 1 STREAMS x >', 'LMPOP 2 1 x LEFT', 'ZUNIONSTORE 1 2 1 x']
]

beforeAll(useCheapHashes)

for (const product of products) {
  const options = product === redis7 ? {} : { tags: 'long' }
  test.runIf(product.isThere())(`the users of ${product.name} get no further command`, options, async () => {
    await using source = await product.start()
    await using target = await startServer({ password: 'secret' })
    const [redis, varve] = [await connectTo({ path: source.path }), await connectTo({ port: target.port })]
    const known = new Set(wordsIn(await redis('COMMAND LIST')))
    const categories = ['all', ...wordsIn(await redis('ACL CAT'))].map((name) => `@${name}`)
    const names = withSubcommands(commands)
      .map(displayNameOf)
      .filter((name) => known.has(name))
    const { below, oneOf } = drawsOf(randomOf(seedOf('users of Redis')))
    const drawn = Array.from({ length: campaign('users of Redis', { short: 6, long: 50 }) }, () =>
      Array.from({ length: 1 + below(8) }, () => oneOf(['+', '+', '-']) + oneOf(below(3) ? categories : names)).join(
        ' '
      )
    )
    const all = [...usual, ...drawn]
    for (const [i, text] of all.entries()) expect(await redis(`ACL SETUSER u${i} on ${hash} ~* &* ${text}`)).toBe('+OK')
    const url = `redis://127.0.0.1:${source.port}`
    const flags = ['--users', '--port', String(target.port), '--user', 'root']
    expect(await run(['import', url, ...flags], { env: { VARVE_PASSWORD: 'secret' } })).toMatchObject({ code: 0 })
    await varve('AUTH root secret')
    for (const [i, text] of all.entries()) {
      expect(await varve(`ACL SETUSER line${i} on ${hash} ~* &* ${text}`)).toBe('+OK')
      const requests = runnable.map(
        ({ name, arity }) => `ACL DRYRUN u${i} ${name}${' 1'.repeat(Math.abs(arity) - name.split(' ').length)}`
      )
      const replies = await askLines(redis.peer, ...requests)
      const listed = wordsIn(await redis(`ACL GETUSER u${i}`))
      const hasAll = listed.lastIndexOf('+@all') > listed.findLastIndex((rule) => rule.startsWith('-'))
      const differences = (user: string) =>
        runnable.flatMap((command, at) => {
          const [name, isAllowed] = [
            displayNameOf(command),
            canRun(target.server.view.users.identityOf(user).access, command)
          ]
          if (command.flags.includes('noauth')) return []
          const isExpected = known.has(name) ? !/no permissions/.test(replies[at] as string) : hasAll
          return isAllowed === isExpected ? [] : [`${isAllowed ? '+' : '-'}${name}`]
        })
      // A rule for a whole command also names the subcommands that the source lacks.
      const isNamed = (rule: string) => !known.has(rule.slice(1)) && listed.includes(rule.replace(/\|.*/, ''))
      expect(
        differences(`u${i}`).filter((rule) => !isNamed(rule)),
        text
      ).toEqual([])
      // A line does not tell the version. So it may allow commands of later ones, and forbid those in which they differ.
      const isWrong = (rule: string) =>
        known.has(rule.slice(1)) ? !['-wait', '-delifeq'].includes(rule) : /^\+(varve\.|range|apply)/.test(rule)
      expect(differences(`line${i}`).filter(isWrong), text).toEqual([])
    }
    expect(await varve('AUTH u0 pw')).toBe('+OK')
  })

  test.runIf(product.isThere())(`no category allows more on data than in ${product.name}`, options, async () => {
    await using source = await product.start()
    await using target = await startServer({ password: 'secret' })
    const [redis, varve] = [await connectTo({ path: source.path }), await connectTo({ port: target.port })]
    await varve('AUTH root secret')
    const known = new Set(wordsIn(await redis('COMMAND LIST')))
    // The commands of a script are checked like all others.
    const onData = runnable.filter(({ flags }) => flags.includes('read') || flags.includes('write'))
    const compared = onData.filter((each) => known.has(displayNameOf(each)) && !each.flags.includes('script'))
    for (const category of wordsIn(await varve('ACL CAT')).filter((name) => !/json|search|varve/.test(name))) {
      expect(await varve(`ACL SETUSER ann reset on +@${category}`)).toBe('+OK')
      const { access } = target.server.view.users.identityOf('ann')
      const members = new Set(wordsIn(await redis(`ACL CAT ${category}`)))
      const further = compared.filter((each) => canRun(access, each) && !members.has(displayNameOf(each)))
      // Redis has SCAN among the slow commands, which tells more.
      expect(further.map(displayNameOf), category).toEqual(category === 'slow' ? ['dbsize'] : [])
    }
  })

  test.runIf(product.isThere())(`the users of ${product.name} get no further key or channel`, options, async () => {
    await using source = await product.start()
    await using target = await startServer({ password: 'secret' })
    const [redis, varve] = [await connectTo({ path: source.path }), await connectTo({ port: target.port })]
    for (const [i, text] of grants.entries())
      expect(await redis(`ACL SETUSER u${i} on ${hash} ~1 &1 ${text} +@all`)).toBe('+OK')
    const flags = ['--users', '--port', String(target.port), '--user', 'root']
    const url = `redis://127.0.0.1:${source.port}`
    expect(await run(['import', url, ...flags], { env: { VARVE_PASSWORD: 'secret' } })).toMatchObject({ code: 0 })
    await varve('AUTH root secret')
    const requests = grants.flatMap((_, i) => withName.map((request) => `ACL DRYRUN u${i} ${request}`))
    const replies = await askLines(redis.peer, ...requests)
    const refused = requests.filter((_, at) => /no permissions/.test(replies[at] as string))
    const own = await askLines(varve.peer, ...refused)
    expect(refused.length).toBeGreaterThan(500)
    expect(refused.filter((_, at) => own[at] === '+OK').join('\n')).toBe('')
  })
}
