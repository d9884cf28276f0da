// The errors for what a cluster offers only after its upgrade is finalized.

import { features } from '../../../../lib/internal/base.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import { needsClusterVersion } from '../../store/cluster-version.ts'

export const noJsonCommands: Reply = errorReply(needsClusterVersion('the JSON commands need', features.jsonAndSearch))
export const noIndexes: Reply = errorReply(needsClusterVersion('indexes need', features.indexes))
