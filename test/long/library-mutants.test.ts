// The mixed model test detects each mutant of the library.
import { describeMutants } from '../support/mutants/suites.ts'

describeMutants('library')
