// The recovery campaign of servers and clusters detects each mutant that prolongs an outage.
import { describeMutants } from '../support/mutants/suites.ts'

describeMutants('recovery')
