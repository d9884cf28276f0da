// The handshake: the dialling node sends its identity and the channel that it wants, and the dialled node accepts
// (welcome) or refuses it. Versions and features are negotiated only here.
//
//   both sides begin with the eight bytes "varvpeer"
//   hello    := protocolMin varint · protocolMax varint · features varint · clusterId text · member ·
//               channel uint8 · recipient varint · [route | introduction text · [release text]]
//   route    := mapId text · fromId text · generation varint · toId text · [memberId text], only in the channel `shard`
//   welcome  := protocol varint · features varint · clusterId text · member · [introduction text · [release text]]
//   refusal  := code text · sentence text
//
// `clusterId` is empty before a cluster exists. `recipient` is the id of the node that is dialled, 0 for any node. A
// node is refused if the membership knows its name with another id: it has lost its disk, and with it its votes and
// acknowledgements, so it must join as a new member. member/membership/introductions.ts defines the introduction,
// which is empty if a node has none. `release` is the version of the package. Releases up to 0.8.0 neither send nor read it.

import { newestClusterVersion } from '../../../lib/internal/base.ts'
import type { NodeId } from '../raft/types.ts'
import type { ByteReader, ByteWriter } from './bytes.ts'
import { type Channel, channels, isForMembers } from './channels.ts'
import { badBytes, TransportFault } from './fault.ts'
import { encodeFrame, type Frame, frameKinds } from './frames.ts'
import { clusterIdBytesMax, type Directory, type Identity, type MemberInfo } from './identity.ts'
import { readMember, writeMember } from './identity-codec.ts'

export const magic = Buffer.from('varvpeer')

export interface Versions {
  readonly protocolMin: number
  readonly protocolMax: number
  /** A bit mask; the features that both sides have are used. */
  readonly features: number
}

/** The features of nodes that support cluster version 2, 3 and so on. Each version adds a bit: 0b1, 0b11, 0b111. */
const versionFeatures = Array.from({ length: newestClusterVersion - 1 }, (_, index) => 2 ** (index + 1) - 1)

/**
 * Two bits that every accepted node has, and that 0.8.0 still reads: for forwarded requests above 64 MiB, and for
 * forwarded mixed groups. The lower bits are left to cluster versions.
 */
const longMessages = 2 ** 16
const mixedGroups = 2 ** 17

export const ownVersions: Versions = {
  protocolMin: 1,
  protocolMax: 1,
  features: Math.max(...versionFeatures) + longMessages + mixedGroups
}

/** Whether a node runs 0.6.0 or earlier. The handshakes of 0.7.0 and 0.8.0 are the same. */
export const isTooOld = ({ features }: Pick<Agreement, 'features'>): boolean => commonBits(features, mixedGroups) === 0

/** The highest cluster version that both sides of a handshake support. */
export const versionIn = ({ features }: Pick<Agreement, 'features'>): number =>
  1 + versionFeatures.filter((needed) => commonBits(features, needed) === needed).length

/** The sharded cluster, the shard of the dialling node with its generation, and the shard that is dialled. */
export interface ShardRoute {
  readonly mapId: string
  readonly fromId: string
  readonly generation: number
  readonly toId: string
  /** The member that the map has at the dialled address. */
  readonly memberId?: string | undefined
}

export interface Hello extends Versions {
  readonly identity: Identity
  readonly channel: Channel
  readonly recipient: NodeId
  readonly introduction?: string | undefined
  readonly release?: string | undefined
  readonly route?: ShardRoute | undefined
}

export interface Agreement {
  readonly protocol: number
  readonly features: number
}

export interface Welcome extends Agreement {
  readonly identity: Identity
  readonly introduction?: string | undefined
  readonly release?: string | undefined
}

const refusalCodes = [
  /** The nodes have no protocol version in common. */
  'protocol',
  /** The nodes belong to different clusters. */
  'cluster',
  /** The name is known with another id, or the id with another name. */
  'identity',
  /** The dialling node is not a member. */
  'stranger',
  /** The dialled node is not the one that the dialling node expects. */
  'recipient',
  /** The certificate does not belong to the member. */
  'certificate',
  /** This node does not belong to a cluster yet, or has not read its member list. */
  'bootstrapping',
  /** This node does not accept this channel. */
  'lane'
] as const
export type RefusalCode = (typeof refusalCodes)[number]

export interface HandshakeRefusal {
  readonly code: RefusalCode
  readonly sentence: string
}

const sentenceBytesMax = 2048
const introductionBytesMax = 4096
const releaseBytesMax = 256

/** Decides whether a hello is accepted. */
export function checkHello(
  hello: Hello,
  own: Identity,
  versions: Versions,
  directory: Directory
): Agreement | HandshakeRefusal {
  const { identity, channel, recipient } = hello
  const protocol = Math.min(hello.protocolMax, versions.protocolMax)
  if (protocol < Math.max(hello.protocolMin, versions.protocolMin)) {
    const range = ({ protocolMin, protocolMax }: Versions) => `${protocolMin} to ${protocolMax}`
    const sentence = `${quoted(own)} speaks versions ${range(versions)} of the protocol, ${quoted(identity)} ${range(hello)}.`
    return { code: 'protocol', sentence }
  }
  if (recipient !== 0 && recipient !== own.id) {
    return { code: 'recipient', sentence: `This is ${quoted(own)}, member ${own.id}, and not member ${recipient}.` }
  }
  const refusal = isForMembers(channel) ? refusalOfMember(identity, own, directory.members) : undefined
  return refusal ?? { protocol, features: commonBits(hello.features, versions.features) }
}

function refusalOfMember(peer: Identity, own: Identity, members: readonly MemberInfo[]): HandshakeRefusal | undefined {
  if (own.clusterId === '') {
    return { code: 'bootstrapping', sentence: `${quoted(own)} belongs to no cluster yet.` }
  }
  if (peer.clusterId !== own.clusterId) {
    const theirs = peer.clusterId === '' ? 'no cluster' : `cluster ${peer.clusterId}`
    return {
      code: 'cluster',
      sentence: `${quoted(own)} belongs to cluster ${own.clusterId}, ${quoted(peer)} to ${theirs}.`
    }
  }
  if (members.length === 0)
    return { code: 'bootstrapping', sentence: `${quoted(own)} is still opening its data directory.` }
  const byName = members.find(({ name }) => name === peer.name)
  if (byName !== undefined && byName.id === peer.id) return undefined
  if (byName !== undefined) {
    const sentence =
      `${quoted(peer)} is member ${byName.id} of this cluster, and the connecting node is ${peer.id}: its directory is not the one ` +
      'that it had. It has to join as a new member.'
    return { code: 'identity', sentence }
  }
  const byId = members.find(({ id }) => id === peer.id)
  return byId === undefined
    ? {
        code: 'stranger',
        sentence: `${quoted(peer)} is not a member of cluster ${own.clusterId}, as far as ${quoted(own)} knows.`
      }
    : { code: 'identity', sentence: `Member ${peer.id} is called "${byId.name}", and not "${peer.name}".` }
}

/** Throws if the node that answered is not the one that was dialled. */
export function checkWelcome({ identity }: Welcome, own: Identity, channel: Channel, target: DialTarget): void {
  const { id, name } = target
  if (name !== undefined && identity.name !== name) {
    throw new TransportFault('IDENTITY', `Node "${name}" was dialled, and ${quoted(identity)} answered.`)
  }
  if (id !== undefined && identity.id !== id) {
    throw new TransportFault('IDENTITY', `Member ${id} was dialled, and member ${identity.id} answered.`)
  }
  if (isForMembers(channel) && identity.clusterId !== own.clusterId) {
    throw new TransportFault('IDENTITY', `${quoted(identity)} belongs to cluster ${identity.clusterId}.`)
  }
}

/** The known properties of the dialled node; undefined if they are not known yet. */
export interface DialTarget {
  readonly id?: NodeId | undefined
  readonly name?: string | undefined
  readonly route?: ShardRoute | undefined
}

export function helloFrame({
  protocolMin,
  protocolMax,
  features,
  identity,
  channel,
  recipient,
  route,
  introduction,
  release
}: Hello): Frame {
  return encodeFrame(frameKinds.hello, (writer) => {
    writer.varint(protocolMin)
    writer.varint(protocolMax)
    writer.varint(features)
    writer.text(identity.clusterId)
    writeMember(identity, writer)
    writer.uint8(channels.indexOf(channel))
    writer.varint(recipient)
    if (route === undefined) return writeEnd({ introduction, release }, writer)
    writer.text(route.mapId)
    writer.text(route.fromId)
    writer.varint(route.generation)
    writer.text(route.toId)
    if (route.memberId !== undefined) writer.text(route.memberId)
  })
}

/** Bytes that a later version adds at the end are ignored. */
export function readHello(reader: ByteReader): Hello {
  const versions = { protocolMin: reader.varint(), protocolMax: reader.varint(), features: reader.varint() }
  const identity = readIdentity(reader)
  const channel = channels[reader.uint8()]
  if (channel === undefined) throw badBytes('the hello names an unknown lane')
  const hello = { ...versions, identity, channel, recipient: reader.varint() }
  if (channel !== 'shard') return { ...hello, ...readEnd(reader) }
  const id = (): string => reader.text(clusterIdBytesMax)
  const route = { mapId: id(), fromId: id(), generation: reader.varint(), toId: id() }
  return { ...hello, route: reader.left > 0 ? { ...route, memberId: id() } : route }
}

export function welcomeFrame({ protocol, features, identity, introduction, release }: Welcome): Frame {
  return encodeFrame(frameKinds.welcome, (writer) => {
    writer.varint(protocol)
    writer.varint(features)
    writer.text(identity.clusterId)
    writeMember(identity, writer)
    writeEnd({ introduction, release }, writer)
  })
}

export function readWelcome(reader: ByteReader): Welcome {
  return {
    protocol: reader.varint(),
    features: reader.varint(),
    identity: readIdentity(reader),
    ...readEnd(reader)
  }
}

export function refusalFrame({ code, sentence }: HandshakeRefusal): Frame {
  return encodeFrame(frameKinds.refusal, (writer) => {
    writer.text(code)
    writer.text(sentence)
  })
}

export function readRefusal(reader: ByteReader): HandshakeRefusal {
  const code = reader.text(sentenceBytesMax)
  const known = refusalCodes.find((one) => one === code)
  // An unknown code of a later version still is a refusal.
  return { code: known ?? 'protocol', sentence: reader.text(sentenceBytesMax) }
}

type End = Pick<Welcome, 'introduction' | 'release'>

function writeEnd({ introduction, release }: End, writer: ByteWriter): void {
  if ((introduction ?? release) !== undefined) writer.text(introduction ?? '')
  if (release !== undefined) writer.text(release)
}

function readEnd(reader: ByteReader): End {
  const introduction = readOptionalText(reader, introductionBytesMax)
  if (introduction === undefined) return {}
  return { introduction: introduction || undefined, release: readOptionalText(reader, releaseBytesMax) }
}

function readOptionalText(reader: ByteReader, bytesMax: number): string | undefined {
  try {
    return reader.text(bytesMax)
  } catch {
    return undefined
  }
}

function readIdentity(reader: ByteReader): Identity {
  const clusterId = reader.text(clusterIdBytesMax)
  return { clusterId, ...readMember(reader) }
}

const quoted = ({ name }: MemberInfo): string => `Node "${name}"`

/** Bitwise AND for integers up to 2^53. */
function commonBits(a: number, b: number): number {
  return Number(BigInt(a) & BigInt(b))
}
