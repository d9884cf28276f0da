// The oldest cluster version at which members serve clients. No code checks for the features up to this version, so a
// leader raises an earlier stored version before anything else (cluster/member/membership/version-raise.ts).

export const oldestServedVersion = 7
