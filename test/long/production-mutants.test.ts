// The simulations of production code, and the test of successors, detect each of their mutants.
import { describeMutants } from '../support/mutants/suites.ts'

describeMutants('production')
describeMutants('lasting')
describeMutants('shards')
describeMutants('successors')
