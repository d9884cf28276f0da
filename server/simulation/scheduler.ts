// Scheduler: the virtual clock. It runs tasks in the order of their time, and tasks with equal times in the order in
// which they were scheduled. Nothing runs in parallel, so the sequence of tasks determines a simulation.

interface Task {
  readonly atMs: number
  readonly order: number
  readonly run: () => void
}

export class Scheduler {
  // A binary heap with the next task at index 0.
  readonly #heap: Task[] = []
  #order = 0
  #nowMs = 0
  #events = 0

  get nowMs(): number {
    return this.#nowMs
  }

  /** The time of the next task; infinite if there is none. */
  get nextMs(): number {
    return this.#heap[0]?.atMs ?? Number.POSITIVE_INFINITY
  }

  /** Number of tasks that have started. */
  get events(): number {
    return this.#events
  }

  after(delayMs: number, run: () => void): void {
    const heap = this.#heap
    const task = { atMs: this.#nowMs + delayMs, order: this.#order++, run }
    let at = heap.length
    while (at > 0) {
      const parentAt = (at - 1) >>> 1
      const parent = heap[parentAt]
      if (parent === undefined || isBefore(parent, task)) break
      heap[at] = parent
      at = parentAt
    }
    heap[at] = task
  }

  pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve))
  }

  /** Runs the next task. Returns false if there is none. */
  step(): boolean {
    const heap = this.#heap
    const [first] = heap
    const last = heap.pop()
    if (first === undefined || last === undefined) return false
    if (heap.length > 0) this.#sink(last)
    this.#nowMs = first.atMs
    this.#events++
    first.run()
    return true
  }

  #sink(task: Task): void {
    const heap = this.#heap
    let at = 0
    for (;;) {
      let childAt = 2 * at + 1
      let child = heap[childAt]
      if (child === undefined) break
      const right = heap[childAt + 1]
      if (right !== undefined && isBefore(right, child)) {
        child = right
        childAt++
      }
      if (isBefore(task, child)) break
      heap[at] = child
      at = childAt
    }
    heap[at] = task
  }
}

const isBefore = (a: Task, b: Task): boolean => a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order)
