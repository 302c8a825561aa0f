/** Finds the keys that requests to S3 are signed with. */
import { RetriableError } from '../../api/index.ts'
import type { Credentials } from './bucket.ts'
import type { S3Config } from './config.ts'

/** Call the result for each request, because the keys of a role expire. */
export async function findCredentials(config: S3Config): Promise<() => Promise<Credentials>> {
  const { 'aws.access.key.id': accessKeyId, 'aws.secret.access.key': secretAccessKey } = config
  if (accessKeyId) return async () => ({ accessKeyId, secretAccessKey })
  const {
    AWS_ACCESS_KEY_ID: id,
    AWS_SECRET_ACCESS_KEY: secret,
    AWS_SESSION_TOKEN: sessionToken,
  } = process.env
  if (id && secret)
    return async () => ({ accessKeyId: id, secretAccessKey: secret, ...(sessionToken && { sessionToken }) })
  // An optional peer, because it is larger than all connectors and their drivers together.
  const sdk = await import('@aws-sdk/credential-provider-node').catch(() => {
    throw new Error(
      'There are no AWS credentials. Set aws.access.key.id and aws.secret.access.key, or for profiles and IAM roles install @aws-sdk/credential-provider-node beside Sluice',
    )
  })
  const provide = sdk.defaultProvider({ clientConfig: { region: config['s3.region'] } })
  return () =>
    provide().catch((error: Error) =>
      Promise.reject(new RetriableError(`Cannot get AWS credentials: ${error.message}`)),
    )
}
