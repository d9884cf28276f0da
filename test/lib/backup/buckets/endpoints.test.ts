// The endpoints of Amazon that the settings of the AWS tools select. The URLs are only computed.
import { expect, test, vi } from 'vitest'
import { addressOf, requestUrl } from '../../../../lib/backup/buckets/aws/s3-client.ts'
import { type AwsSettings, stsEndpoint } from '../../../../lib/backup/buckets/aws/settings.ts'
import { atEnd } from '../../../support/cleanup.ts'

type Texts = Record<string, string>

function hostsOf(region: string, variables: Texts, profile: Texts = {}): string[] {
  atEnd(() => void vi.unstubAllEnvs())
  for (const [name, value] of Object.entries({ AWS_ENDPOINT_URL: '', ...variables })) vi.stubEnv(name, value)
  const settings: AwsSettings = {
    sections: new Map(),
    profileName: 'default',
    profile: new Map(Object.entries(profile)),
    region
  }
  return [requestUrl(addressOf('b', {}, settings), 'key').host, stsEndpoint(settings).host]
}

const fips = { AWS_USE_FIPS_ENDPOINT: 'true' }
const dualStack = { AWS_USE_DUALSTACK_ENDPOINT: 'TRUE' }
const both = { use_fips_endpoint: 'true', use_dualstack_endpoint: 'True' }

test.each<[string, Texts, Texts, string, string]>([
  ['us-east-2', {}, {}, 'b.s3.*.amazonaws.com', 'sts.*.amazonaws.com'],
  ['us-east-2', fips, {}, 'b.s3-fips.*.amazonaws.com', 'sts-fips.*.amazonaws.com'],
  ['us-east-2', dualStack, {}, 'b.s3.dualstack.*.amazonaws.com', 'sts.*.api.aws'],
  ['us-east-2', {}, both, 'b.s3-fips.dualstack.*.amazonaws.com', 'sts-fips.*.api.aws'],
  ['us-east-2', { AWS_USE_FIPS_ENDPOINT: 'false' }, both, 'b.s3.dualstack.*.amazonaws.com', 'sts.*.api.aws'],
  ['us-east-2', {}, { 's3.use_dualstack_endpoint': 'true' }, 'b.s3.dualstack.*.amazonaws.com', 'sts.*.amazonaws.com'],
  ['us-east-2', { ...fips, AWS_ENDPOINT_URL_S3: 'http://127.0.0.1' }, {}, '127.0.0.1', 'sts-fips.*.amazonaws.com'],
  ['us-gov-west-1', fips, {}, 'b.s3-fips.*.amazonaws.com', 'sts.*.amazonaws.com'],
  ['cn-north-1', dualStack, {}, 'b.s3.dualstack.*.amazonaws.com.cn', 'sts.*.api.amazonwebservices.com.cn']
])('%s with the variables %j and the profile %j', (region, variables, profile, ...hosts) => {
  expect(hostsOf(region, variables, profile)).toEqual(hosts.map((host) => host.replace('*', region)))
})
