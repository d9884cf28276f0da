// The histories of pipelines detect each mutant that answers a read too early.
import { describeMutants } from '../support/mutants/suites.ts'

describeMutants('pipelines')
