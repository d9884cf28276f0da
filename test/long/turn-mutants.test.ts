// The test of turns detects each mutant of the request path.
import { describeMutants } from '../support/mutants/suites.ts'

describeMutants('turns')
