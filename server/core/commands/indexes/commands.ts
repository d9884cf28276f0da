// The commands through which clients use the library's indexes (docs/server/indexes.md).
import type { Command } from '../base/command.ts'
import { container } from '../base/container.ts'
import { create, drop } from './declare.ts'
import { list, verify } from './inspect.ts'
import { query } from './page.ts'
import { count, explain } from './totals.ts'

export const indexCommands: readonly Command[] = [
  container({ name: 'VARVE.INDEX', group: 'varve', summary: 'Secondary indexes.' }, [create, drop, list, verify]),
  query,
  count,
  explain
]
