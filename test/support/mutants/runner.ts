// The rule for all mutants: a mutant loads, and fails at a seed that the unchanged code passes.
import { type Mutant, mutate } from './patches.ts'
import { type Failure, Program, type RandomTest, type Seeds } from './program.ts'

export interface Search {
  /** This seed is tried first. */
  readonly storedSeed: number | undefined
  readonly firstSeed: number
  readonly seedsMax: number
}

export class MutantRunner {
  readonly #test: RandomTest
  #unchanged: Program | undefined
  /** The results of the unchanged code, by class and seed. */
  readonly #controls = new Map<string, Failure | undefined>()

  constructor(test: RandomTest) {
    this.#test = test
  }

  /** Returns the failure that detects the mutant. Throws if the rule does not hold. */
  async detect(mutant: Mutant, { storedSeed, firstSeed, seedsMax }: Search): Promise<Failure> {
    const { seedClass } = mutant
    const name = `The mutant "${mutant.name}"`
    using program = await Program.build(name, this.#test, mutate(mutant))
    let failure = storedSeed === undefined ? undefined : await program.firstFailure(only(storedSeed, seedClass))
    failure ??= await search(program, { start: firstSeed, end: firstSeed + seedsMax, seedClass })
    if (failure === undefined) {
      throw new Error(`${name} passes ${seedsMax} seeds from ${firstSeed}. Extend the test, or correct the patch.`)
    }
    await this.#checkControl(failure.seed, seedClass)
    // JavaScript reports an undeclared name only when the line runs. It means that the patch is out of date.
    if (/\w is not defined/.test(failure.reason)) throw new Error(`${name} does not load: ${failure.reason}`)
    return failure
  }

  async #checkControl(seed: number, seedClass: string | undefined): Promise<void> {
    const run = seedClass === undefined ? `seed ${seed}` : `seed ${seed} of the class ${seedClass}`
    this.#unchanged ??= await Program.build('The unchanged code', this.#test)
    if (!this.#controls.has(run)) this.#controls.set(run, await this.#unchanged.firstFailure(only(seed, seedClass)))
    const failure = this.#controls.get(run)
    if (failure !== undefined) throw new Error(`The unchanged code fails at ${run}. ${failure.reason}`)
  }
}

const only = (seed: number, seedClass: string | undefined): Seeds => ({ start: seed, end: seed + 1, seedClass })

/**
 * A failure counts only at the first seed of a process, because stored seeds and control runs have a process of their
 * own. After any other failure, the search continues from that seed in a new process.
 */
async function search(program: Program, seeds: Seeds): Promise<Failure | undefined> {
  const failure = await program.firstFailure(seeds)
  if (failure === undefined || failure.seed === seeds.start) return failure
  return search(program, { ...seeds, start: failure.seed })
}
