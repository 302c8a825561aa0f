/** Finds the keys that requests to S3 are signed with. */
import { type Credentials, S3Error } from './bucket.ts'

/** Call the result for each request, because the keys of a role expire. `remedy` says how to configure keys. */
export async function findCredentials(
  configured: Credentials | undefined,
  region: string,
  remedy: string,
): Promise<() => Promise<Credentials>> {
  if (configured !== undefined) return async () => configured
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
      `There are no AWS credentials. ${remedy}, or for profiles and IAM roles install @aws-sdk/credential-provider-node beside Sluice`,
    )
  })
  const provide = sdk.defaultProvider({ clientConfig: { region } })
  return () =>
    provide().catch((error: Error) =>
      Promise.reject(new S3Error(`Cannot get AWS credentials: ${error.message}`, 'transient')),
    )
}
