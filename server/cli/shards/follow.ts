// Shows the progress of an operation until it has ended. The cluster does the work, so the command may end at any time.
import { setTimeout as sleep } from 'node:timers/promises'
import { isActive, type ShardOperation, titleOf } from '../../base/topology/shards/operation.ts'
import type { ShardsStatus } from '../../base/topology/shards/status.ts'
import { exit, interruptedExitCode, isExit } from '../../tooling/terminal/exit.ts'
import { say } from '../../tooling/terminal/output.ts'
import { Progress } from '../../tooling/terminal/progress.ts'
import { moveText } from './report.ts'
import { pollMs, type ShardedCluster } from './requests.ts'

const pollMsMax = 1_000

const obstaclesOf = ({ operation, map, etcd }: ShardsStatus): string[] => [
  ...(etcd.isAvailable ? [] : [`Running moves go on, and the rest waits for etcd. ${etcd.error}`]),
  ...(operation?.moves ?? []).flatMap((move) => (move.obstacle ? `${moveText(move, map)}: ${move.obstacle}` : []))
]

/** Resolves with the ended operation, or with undefined if a later one has already replaced it. */
export async function follow(cluster: ShardedCluster, operation: ShardOperation): Promise<ShardOperation | undefined> {
  const isCancel = operation.state === 'cancelling'
  const title = isCancel ? 'cancellation' : titleOf(operation)
  const ways = isCancel ? '' : ', or "varve shards cancel" to end it'
  const advice = `The cluster goes on with the ${title}. Run this command again to follow it${ways}.`
  const progress = new Progress(title)
  const interrupt = (): void => {
    progress.end()
    say(advice)
    process.exit(interruptedExitCode)
  }
  process.once('SIGINT', interrupt)
  try {
    return await poll(cluster, operation, progress)
  } catch (error) {
    throw isExit(error) ? exit(error.exitCode, `${error.message}\n${advice}`) : error
  } finally {
    process.off('SIGINT', interrupt)
    progress.end()
  }
}

async function poll(
  cluster: ShardedCluster,
  { id, serial }: ShardOperation,
  progress: Progress
): Promise<ShardOperation | undefined> {
  let doneBefore: number | undefined
  for (let said: string[] = []; ; await sleep(Math.min(pollMsMax, pollMs + progress.elapsedMs / 20))) {
    const status = await cluster.status('PROGRESS')
    if (status.map.removedIds.includes(status.ownId)) continue
    const current = status.operation ?? status.lastOperation
    if (current !== undefined && current.serial >= serial) {
      if (current.id !== id) return undefined
      if (current.state === 'cancelled') return current
      doneBefore ??= current.share
      if (current.state === 'cancelling') progress.update({ done: 0, total: undefined, isWaiting: true })
      else if (doneBefore < 1) progress.update({ done: current.share, doneBefore, total: 1 })
      if (!isActive(current) && status.shards.every((shard) => shard.id !== current.shard?.id)) return current
    }
    const obstacles = obstaclesOf(status)
    for (const obstacle of obstacles.filter((each) => !said.includes(each))) {
      progress.end()
      say(obstacle)
    }
    said = obstacles
  }
}
