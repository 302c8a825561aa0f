/** An `ObjectStore` under a prefix of an S3 bucket. */
import type { Clock } from '../../clock.ts'
import type { ObjectStore, ObjectStoreOptions, StoreLocation } from '../../objects/object-store.ts'
import { nodeHttpClient } from '../http/client.ts'
import { Bucket } from './bucket.ts'
import { credentialsAt, findCredentials } from './credentials.ts'

export async function openS3Store(
  clock: Clock,
  { bucket: name, prefix }: Extract<StoreLocation, { kind: 's3' }>,
  {
    url,
    keys,
    credentialsPath,
    usesPathStyle,
    checksum,
    encryption,
    kmsKeyId,
    ...options
  }: ObjectStoreOptions,
): Promise<ObjectStore> {
  const region = options.region ?? process.env.AWS_REGION ?? 'us-east-1'
  const endpoint = options.endpoint ?? process.env.AWS_ENDPOINT_URL_S3 ?? process.env.AWS_ENDPOINT_URL
  const remedy = 'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'
  const credentials =
    keys === undefined && credentialsPath !== undefined
      ? credentialsAt(credentialsPath)
      : await findCredentials(keys, region, remedy)
  const objectHeaders = {
    ...(encryption && { 'x-amz-server-side-encryption': encryption }),
    ...(kmsKeyId && { 'x-amz-server-side-encryption-aws-kms-key-id': kmsKeyId }),
  }
  const bucket = new Bucket(clock, nodeHttpClient, {
    name,
    region,
    endpoint,
    usesPathStyle,
    credentials,
    checksum,
    objectHeaders,
  })

  return {
    url,
    put: (key, body) => bucket.put(prefix + key, body),
    get: (key, range, scratch) => bucket.get(prefix + key, range, scratch),
    list: async (start) => (await bucket.list(prefix + start)).map((key) => key.slice(prefix.length)),
    delete: (key) => bucket.delete(prefix + key),
  }
}
