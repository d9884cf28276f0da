// The signals and the request that stop `varve serve`.
import type { Log, OpenLog } from '../../core/logging/log.ts'
import { exitCodes } from '../../tooling/terminal/exit.ts'

// Windows has no SIGTERM. It sends SIGBREAK for Ctrl-Break, and SIGHUP when the console is closed or the machine shuts
// down.
const stopSignals: readonly NodeJS.Signals[] =
  process.platform === 'win32' ? ['SIGINT', 'SIGBREAK', 'SIGHUP'] : ['SIGTERM', 'SIGINT']

/**
 * Ends the process at a signal while the server is starting: there is no request to finish yet, and a member may wait
 * long for the others. Without a handler, the first process of a container ignores the signal. Returns a function that
 * removes the handlers.
 */
export function exitAtSignal({ log, flush }: OpenLog): () => void {
  const end = (signal: NodeJS.Signals) => {
    log.info(`${signal}: stopped before it served`)
    flush()
    process.exit(exitCodes.done)
  }
  for (const name of stopSignals) process.on(name, end)
  return () => {
    for (const name of stopSignals) process.off(name, end)
  }
}

/** `requested` resolves when a client has sent SHUTDOWN. */
export function shutdownRequests(log: Log): { onShutdown: (user: string) => void; requested: Promise<void> } {
  let onShutdown: (user: string) => void = () => {}
  const requested = new Promise<string>((resolve) => (onShutdown = resolve)).then((user) =>
    log.info({ user }, 'SHUTDOWN: finishing what was received, then stopping')
  )
  return { onShutdown, requested }
}

/** Resolves at the first stop signal. The second one ends the process at once. */
export function untilSignal(log: Pick<Log, 'info'>): Promise<void> {
  return new Promise((resolve) => {
    const stop = (signal: NodeJS.Signals) => {
      for (const name of stopSignals) process.off(name, stop)
      log.info(`${signal}: finishing what was received, then stopping`)
      resolve()
    }
    for (const name of stopSignals) process.on(name, stop)
  })
}
