// The simulations of production code detect each of their mutants.
import { describeMutants } from '../support/mutants/suites.ts'

describeMutants('production')
describeMutants('lasting')
describeMutants('shards')
