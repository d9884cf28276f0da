// Signals: errors that are not failures. Code throws one when its request has to run in another way, and the request's
// writes are then rolled back. The library's CacheMiss is such a signal too. Most lead to another state of the job
// (execute/job.ts).

/** Thrown when a request exceeds the work or the memory of a short attempt. */
export const tooLong = new Error('The request needs a sliced execution.')
/** Thrown when the atomic section that begins a job exceeds a short attempt, and has to stay whole. */
export const longSection = new Error('The atomic section needs a sliced execution.')
/** Thrown at the first write on a snapshot. */
export const needsLock = new Error('The request needs the write lock.')
/** Thrown under the write lock at a read that needs the disk, and when a dry run has written too much. */
export const needsDisk = new Error('The request has to read from the disk without the write lock.')
/** Thrown on a snapshot when the reply grows too long to be held in memory. */
export const needsStreaming = new Error('The reply has to be sent in chunks.')
/** Thrown when the unsent replies of all clients leave no room for a long reply. */
export const needsRoom = new Error('The reply has to wait for memory.')
/** Thrown by a read that would like to store a value that it has computed, as PFCOUNT does. */
export const wantsWrite = new Error('The read would like to refresh a value.')
/** Thrown when a request uses a hash slot whose move is in its last step. */
export const fenced = new Error('The request needs a fenced slot.')
/** Thrown when a postponed save fails. The attempt repeats its requests, and each then saves its own changes. */
export const needsOwnSaves = new Error('The commands have to save their collections themselves.')
/** Rejects a burst of SETs, which has written nothing, if the database has an index or the shard lacks one of its slots. */
export const needsRequests = new Error('The puts have to run as requests.')
