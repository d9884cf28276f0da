// The simulation of the model detects each mutant of the Raft core.
import { describeMutants } from '../support/mutants/suites.ts'

describeMutants('core')
