// Runs the server of `varve serve`, and adds what belongs to a process: signals, the banner and exit codes.
import { resolve } from 'node:path'
import type { Users } from '../../core/auth/users.ts'
import { runServer } from '../../start/run.ts'
import { databaseExit } from '../local/database-errors.ts'
import { setV8Flag } from '../local/v8-flags.ts'
import { codeOf, exit, exitCodes, messageOf } from '../terminal/exit.ts'
import { print } from '../terminal/output.ts'
import { printBanner } from './banner.ts'
import { prepareMember } from './member.ts'
import { type Reloading, reloadAtHangup } from './reload.ts'
import { exitAtSignal, shutdownRequests, untilSignal } from './signals.ts'

export async function run(configured: Omit<Reloading, 'users'>, stopExitingAtSignal: () => void): Promise<void> {
  const { effective, opened, file } = configured
  const { log } = opened
  const { http, tls } = effective.config
  let provideUsers: (users: Users) => void = () => {}
  const reloadOnceStarted = (): void =>
    reloadAtHangup({ ...configured, users: new Promise((resolve) => (provideUsers = resolve)) })
  let stopExiting = stopExitingAtSignal
  let isServing = false
  const { onShutdown, requested } = shutdownRequests(log)
  reloadOnceStarted()
  try {
    await runServer({
      effective,
      log,
      onShutdown,
      prepareMember,
      configFile: file && resolve(file),
      names: { host: '--host', port: '--port', httpPort: '--http-port' },
      onListening: (users) => {
        provideUsers(users)
        const stopped = untilSignal(log)
        stopExiting()
        return Promise.race([stopped, requested])
      },
      onServing: (serving) => {
        isServing = true
        printBanner({ ...serving, hasConsole: http.console, hasRest: http.rest, isTls: tls.cert !== undefined })
        // V8 optimizes the access to a property for up to four shapes of objects, but there are five types of collections.
        // This comes last, because Node.js cannot use the cached code of its own modules once a flag has changed.
        setV8Flag('--max-valid-polymorphic-map-count=10')
      },
      onRejoin: () => {
        isServing = false
        const stopFormer = stopExiting
        stopExiting = exitAtSignal(opened)
        stopFormer()
        reloadOnceStarted()
      }
    })
  } catch (error) {
    if (['MEMBER_REMOVED', 'MEMBER_FAILED'].includes(codeOf(error))) throw exit(exitCodes.failed, messageOf(error))
    throw isServing ? error : databaseExit(error)
  }
  print('varve has stopped')
}
