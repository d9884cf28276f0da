// A disk call fails before it has changed anything.
import { campaign } from '../../../support/campaign.ts'
import { sizeInCi } from '../../../support/ci-size.ts'
import { testFaults } from './support/faults.ts'

testFaults('faults', { step: campaign('faults', { short: sizeInCi(600, 240), long: 1 }), shortWrite: false })
