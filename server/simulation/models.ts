// Sequential models of the objects that the linearizability checker knows.
//
// A model is a pure function. For an operation without a reply it returns the new state only, since any reply would be
// possible.

/** The content of a cell: a number, or null before the first put. */
export type Cell = number | null

export interface Model<State, Call, Reply> {
  readonly name: string
  readonly initial: State
  /**
   * Returns the next state, or undefined if the object could not have sent this reply. Without a reply, any reply is
   * possible.
   */
  step(state: State, call: Call, reply: Reply | undefined): State | undefined
  /**
   * Given all replies of a history, returns which calls without a reply can be ignored, because their effect cannot
   * change whether the other operations can be ordered.
   */
  isIrrelevant?(replies: readonly Reply[]): (call: Call) => boolean
  /** Returns equal values for equal states, and different values for different ones. */
  identify(state: State): number | string
}

/** The operations on a cell. */
export type Call =
  | { readonly kind: 'get' }
  | { readonly kind: 'put'; readonly value: number }
  | { readonly kind: 'add'; readonly by: number }
  | { readonly kind: 'swap'; readonly expected: Cell; readonly value: number }

/**
 * The reply of an operation: for get the value, for add the sum, for swap 1 if it swapped and 0 if it found another
 * value, for put null.
 */
export interface Reply {
  readonly value: Cell
}

const identifyCell = (state: Cell): number | string => (state === null ? '' : state)

/** The sequential specification: new state and reply of an operation. The checker and the state machine share it. */
export function execute(state: Cell, call: Call): { readonly state: Cell; readonly reply: Reply } {
  switch (call.kind) {
    case 'get':
      return { state, reply: { value: state } }
    case 'put':
      return { state: call.value, reply: { value: null } }
    case 'add': {
      const sum = (state ?? 0) + call.by
      return { state: sum, reply: { value: sum } }
    }
    case 'swap':
      return state === call.expected ? { state: call.value, reply: { value: 1 } } : { state, reply: { value: 0 } }
  }
}

function stepCell(state: Cell, call: Call, reply: Reply | undefined): Cell | undefined {
  const after = execute(state, call)
  return reply === undefined || reply.value === after.reply.value ? after.state : undefined
}

/** A register with put and get. */
export const registerModel: Model<Cell, Call, Reply> = {
  name: 'register',
  initial: null,
  step: stepCell,
  identify: identifyCell,
  // A put without a reply whose value was never read can be ignored: any read between it and the next put would have
  // returned its value.
  isIrrelevant(replies) {
    const seen = new Set(replies.map(({ value }) => value))
    return (call) => call.kind === 'put' && !seen.has(call.value)
  }
}

/** A register with put, get and compare-and-swap. */
export const swapModel: Model<Cell, Call, Reply> = {
  name: 'compare-and-swap',
  initial: null,
  step: stepCell,
  identify: identifyCell
}

/** A counter: add returns the new sum, get returns null before the first add. */
export const counterModel: Model<Cell, Call, Reply> = {
  name: 'counter',
  initial: null,
  step: stepCell,
  identify: identifyCell
}

/** A command on the cells of an object. `COPY` replaces the cell `to`, unless its source is missing. */
export type Step =
  | { readonly name: 'GET' | 'DEL' | 'DELRANGE' | 'GETDEL' | 'INCR'; readonly cell: number }
  | { readonly name: 'SET' | 'SETNX'; readonly cell: number; readonly value: number }
  | { readonly name: 'COPY'; readonly cell: number; readonly to: number }

/**
 * The operations on the cells of an object. `run` executes steps atomically, as a command, a transaction or a script
 * does. With `watch`, it is the EXEC that ends the WATCH of this number.
 */
export type CellsCall =
  | { readonly kind: 'watch'; readonly watch: number; readonly cells: readonly number[] }
  | { readonly kind: 'run'; readonly steps: readonly Step[]; readonly watch?: number }

/** One value for each step; null for SET and DELRANGE. */
export type CellsReply = readonly Cell[] | 'aborted'

export interface CellsState {
  readonly cells: readonly Cell[]
  /** The watches whose cells have not been written since, in ascending order of their numbers. */
  readonly watches: readonly Extract<CellsCall, { kind: 'watch' }>[]
}

function executeStep(cells: Cell[], step: Step): { readonly reply: Cell; readonly written?: number } {
  const before = cells[step.cell] ?? null
  const write = (cell: number, value: Cell, reply: Cell) => {
    cells[cell] = value
    return { reply, written: cell }
  }
  switch (step.name) {
    case 'GET':
      return { reply: before }
    case 'SET':
      return write(step.cell, step.value, null)
    case 'SETNX':
      return before === null ? write(step.cell, step.value, 1) : { reply: 0 }
    case 'INCR':
      return write(step.cell, (before ?? 0) + 1, (before ?? 0) + 1)
    case 'DEL':
      return before === null ? { reply: 0 } : write(step.cell, null, 1)
    case 'DELRANGE':
      return before === null ? { reply: null } : write(step.cell, null, null)
    case 'GETDEL':
      return before === null ? { reply: null } : write(step.cell, null, before)
    case 'COPY':
      return before === null ? { reply: 0 } : write(step.to, before, 1)
  }
}

/**
 * Cells with transactions as in Redis: EXEC executes nothing if a watched cell was written since WATCH, whatever it holds
 * by then. With `abortsFreely`, EXEC may also abort without such a write, as it does after some faults.
 */
export function cellsModel(cellCount: number, abortsFreely: boolean): Model<CellsState, CellsCall, CellsReply> {
  return {
    name: 'transactions',
    initial: { cells: Array.from({ length: cellCount }, () => null), watches: [] },
    identify: ({ cells, watches }) => `${cells} ${watches.map(({ watch }) => watch)}`,
    step(state, call, reply) {
      if (call.kind === 'watch')
        return { ...state, watches: [...state.watches, call].sort((a, b) => a.watch - b.watch) }
      let watches = state.watches.filter(({ watch }) => watch !== call.watch)
      const mayRun = call.watch === undefined || watches.length < state.watches.length
      if (reply === 'aborted')
        return call.watch !== undefined && (abortsFreely || !mayRun) ? { ...state, watches } : undefined
      if (!mayRun || (reply !== undefined && reply.length !== call.steps.length)) return undefined
      const cells = [...state.cells]
      for (const [i, step] of call.steps.entries()) {
        const { reply: value, written } = executeStep(cells, step)
        if (reply !== undefined && reply[i] !== value) return undefined
        if (written !== undefined) watches = watches.filter((watch) => !watch.cells.includes(written))
      }
      return { cells, watches }
    }
  }
}
