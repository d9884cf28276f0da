// The settings of the AWS tools: their variables, and the profiles of ~/.aws/config and ~/.aws/credentials.

import { homedir } from 'node:os'
import { invalid } from '../../../base/errors.ts'
import { decodeFile } from '../../../base/file-text.ts'
import { isForbidden } from '../../../base/permissions.ts'
import { type Disk, isPermanent } from '../../../disk/fs.ts'
import { type BucketOptions, isRegion, parseEndpoint } from '../../../options/bucket.ts'
import { bucketError } from '../store.ts'

/** A nested key is joined to its parent, as in "s3.endpoint_url". */
export type Section = ReadonlyMap<string, string>

export interface AwsSettings {
  /** By names such as "profile default" and "services local". */
  readonly sections: ReadonlyMap<string, Section>
  readonly profileName: string
  readonly profile: Section | undefined
  readonly region: string
}

/** An empty variable counts as not set. */
export const variable = (name: string): string | undefined => process.env[name]?.trim() || undefined

export async function readText(disk: Disk, path: string): Promise<string> {
  return decodeFile(await disk.readFile(disk.absolute(withHome(path)), 16 << 20), path)
}

const withHome = (path: string): string => path.replace(/^~(?=[/\\])/, home)

function home(): string {
  try {
    return homedir()
  } catch {
    // The account of a container may have none.
    return ''
  }
}

export async function readSettings(disk: Disk, options: BucketOptions): Promise<AwsSettings> {
  // A service often may not enter its home directory.
  const read = (path: string): Promise<string> =>
    readText(disk, path).catch((error: Error) => {
      if (isPermanent(error) || isForbidden('read', withHome(path))) return ''
      throw bucketError(`The settings of AWS cannot be read: ${error.message}`)
    })
  const sections = new Map<string, Map<string, string>>()
  const config = await read(variable('AWS_CONFIG_FILE') ?? '~/.aws/config')
  addSections(sections, config, (title) => (title === 'default' ? 'profile default' : title))
  const credentials = await read(variable('AWS_SHARED_CREDENTIALS_FILE') ?? '~/.aws/credentials')
  addSections(sections, credentials, (title) => `profile ${title}`)
  const profileName = options.profile ?? variable('AWS_PROFILE') ?? 'default'
  const profile = sections.get(`profile ${profileName}`)
  const region =
    options.region ?? variable('AWS_REGION') ?? variable('AWS_DEFAULT_REGION') ?? profile?.get('region') ?? 'us-east-1'
  if (!isRegion(region))
    throw invalid('The region in AWS_REGION or in the profile must be a name such as eu-central-1.')
  return { sections, profileName, profile, region }
}

function addSections(
  sections: Map<string, Map<string, string>>,
  text: string,
  nameOf: (title: string) => string
): void {
  let section = new Map<string, string>()
  let parent: { key: string; indent: number } | undefined
  for (const whole of text.split(/\r?\n/)) {
    const line = whole.replace(/(^|\s)[#;].*/, '')
    const title = /^\s*\[([^\]]*)\]/.exec(line)?.[1]
    const [, spaces = '', key, value] = /^(\s*)([\w.-]+)\s*=\s*(.*)/.exec(line.trimEnd()) ?? []
    if (title !== undefined) {
      const name = nameOf(title.trim().replace(/\s+/, ' ').replace(/["']/g, ''))
      section = sections.get(name) ?? new Map()
      sections.set(name, section)
      parent = undefined
    } else if (key !== undefined) {
      if (parent !== undefined && spaces.length <= parent.indent) parent = undefined
      if (value) section.set((parent === undefined ? key : `${parent.key}.${key}`).toLowerCase(), value)
      else parent ??= { key, indent: spaces.length }
    }
  }
}

/** The options and variables that decide which store has a bucket. It reads no file. */
export const choiceOfStore = ({ endpoint, profile }: BucketOptions): unknown[] =>
  endpoint === undefined
    ? [variable('AWS_ENDPOINT_URL_S3') ?? variable('AWS_ENDPOINT_URL'), profile ?? variable('AWS_PROFILE')]
    : [endpoint]

/** The endpoint that the settings put in the place of Amazon's, if there is one. */
export function configuredEndpoint({ sections, profile }: AwsSettings, service: 's3' | 'sts'): URL | undefined {
  for (const name of [`AWS_ENDPOINT_URL_${service.toUpperCase()}`, 'AWS_ENDPOINT_URL']) {
    if (variable(name) !== undefined) return parseEndpoint(name, variable(name))
  }
  const key = `${service}.endpoint_url`
  const services = sections.get(`services ${profile?.get('services')}`)
  const url = services?.get(key) ?? profile?.get(key) ?? profile?.get('endpoint_url')
  return url === undefined ? undefined : parseEndpoint('endpoint_url of the profile', url)
}

/** Chooses among Amazon's endpoints of a region. A dual-stack endpoint also has IPv6. */
export interface EndpointVariant {
  readonly isFips?: boolean
  readonly isDualStack?: boolean
}

export function variantOf({ profile }: AwsSettings, service: 's3' | 'sts'): EndpointVariant {
  const isSet = (key: string): boolean =>
    (variable(`AWS_${key.toUpperCase()}`) ?? profile?.get(`${service}.${key}`) ?? profile?.get(key))?.toLowerCase() ===
    'true'
  return { isFips: isSet('use_fips_endpoint'), isDualStack: isSet('use_dualstack_endpoint') }
}

export function amazonEndpoint(service: 's3' | 'sts', region: string, { isFips, isDualStack }: EndpointVariant): URL {
  const isChina = region.startsWith('cn-')
  const name = isFips ? `${service}-fips` : service
  const domain = isChina ? 'amazonaws.com.cn' : 'amazonaws.com'
  if (service === 's3') return new URL(`https://${name}${isDualStack ? '.dualstack' : ''}.${region}.${domain}`)
  if (isDualStack) return new URL(`https://${name}.${region}.${isChina ? 'api.amazonwebservices.com.cn' : 'api.aws'}`)
  // In GovCloud, the ordinary endpoint of STS is the one for FIPS.
  return new URL(`https://${region.startsWith('us-gov-') ? service : name}.${region}.${domain}`)
}

export const stsEndpoint = (settings: AwsSettings): URL =>
  configuredEndpoint(settings, 'sts') ?? amazonEndpoint('sts', settings.region, variantOf(settings, 'sts'))
