// A disk call fails and has no effect.
import { campaign } from '../../../support/campaign.ts'
import { testFaults } from './support/faults.ts'

testFaults('faults', { step: campaign('faults', { short: 240, long: 1 }), shortWrite: false })
