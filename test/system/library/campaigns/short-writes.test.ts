// A disk call fails. If it is a write, it fails after it has stored a part of its bytes.
import { campaign } from '../../../support/campaign.ts'
import { testFaults } from './support/faults.ts'

testFaults('short writes', { step: campaign('short writes', { short: 240, long: 1 }), shortWrite: true })
