/** Finds the keys that requests to S3 are signed with. */

import { statSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '../../../common/errors.ts'
import { decodeText } from '../../../common/text-file.ts'
import type { Credentials } from '../../objects/object-store.ts'
import { S3Error } from '../../objects/s3-error.ts'
import { readHostFile } from '../files/host-files.ts'

/** Call it for each request, because keys expire and are rotated. With `wereRefused`, it uses no cache. */
export type CredentialSource = (wereRefused?: boolean) => Promise<Credentials>

type Variables = (name: string) => string | undefined

function credentialsIn(variable: Variables): Credentials | undefined {
  const accessKeyId = variable('AWS_ACCESS_KEY_ID')
  const secretAccessKey = variable('AWS_SECRET_ACCESS_KEY')
  const sessionToken = variable('AWS_SESSION_TOKEN')
  if (!accessKeyId || !secretAccessKey) return undefined
  return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
}

function readVariables(path: string): Variables {
  if (statSync(path).isDirectory()) return (name) => readHostFile(join(path, name))?.toString().trim()

  const text = decodeText(readHostFile(path) ?? Buffer.alloc(0)).replace(/[ \t]+#.*/g, '')
  if ((text.match(/^\[/gm)?.length ?? 0) > 1) throw new Error('it has more than one profile')
  return (name) =>
    new RegExp(`^[ \\t]*(?:export )?${name}[ \\t]*=[ \\t]*(["']?)(.*?)\\1[ \\t]*$`, 'im').exec(text)?.[2]
}

/** `path` is a file of `NAME=VALUE` lines, or a directory with a file for each name, as Kubernetes mounts a Secret. */
export function credentialsAt(path: string): CredentialSource {
  let latest: Credentials | undefined
  return async () => {
    let reason = 'it lacks AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY'
    // The file may be empty or absent while it is being replaced, so the previous keys stay in use.
    try {
      latest = credentialsIn(readVariables(path)) ?? latest
    } catch (error) {
      reason = messageOf(error)
    }
    if (latest === undefined) throw new S3Error(`Cannot read the credentials in ${path}: ${reason}`, 'setup')
    return latest
  }
}

/** `remedy` says how to configure keys. */
export async function findCredentials(
  configured: Credentials | undefined,
  region: string,
  remedy: string,
): Promise<CredentialSource> {
  const fixed = configured ?? credentialsIn((name) => process.env[name])
  if (fixed !== undefined) return async () => fixed

  // An optional peer, because it is larger than all connectors and their drivers together.
  const sdk = await import('@aws-sdk/credential-provider-node').catch(() => {
    throw new Error(
      `There are no AWS credentials. ${remedy}, or for profiles and IAM roles install @aws-sdk/credential-provider-node beside Sluice`,
    )
  })
  const provide = sdk.defaultProvider({ clientConfig: { region }, ignoreCache: true })
  return (wereRefused = false) =>
    provide({ forceRefresh: wereRefused }).catch((error: Error) =>
      Promise.reject(new S3Error(`Cannot get AWS credentials: ${error.message}`, 'transient')),
    )
}
