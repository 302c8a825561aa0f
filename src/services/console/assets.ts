/** Serves the built web application from memory, under a content security policy that allows only its own files. */

import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { extname } from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { FastifyInstance } from 'fastify'
import type { Random } from '../../runtime/random.ts'
import { UNDOCUMENTED } from '../common/http/api/openapi.ts'
import { HttpError } from '../common/http/errors.ts'
import { CLUSTERS_PATH } from './api/constants.ts'

/** Tests run this file from src/. The bundle runs it from dist/. */
const DIRECTORY = new URL(import.meta.url.endsWith('.ts') ? '../../../dist/web/' : './web/', import.meta.url)
const TYPES: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}
const API_PATH = new RegExp(`^(${CLUSTERS_PATH}/[^/]+)?/api/`)
const NONCE_PLACEHOLDER = '{{nonce}}'
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  // The editor creates a style element.
  `style-src 'self' 'nonce-${NONCE_PLACEHOLDER}'`,
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ')

async function readAsset(name: string) {
  const plain = await readFile(new URL(`assets/${name}`, DIRECTORY))
  return [name, { plain, compressed: await promisify(gzip)(plain) }] as const
}

export async function addAssetRoutes(app: FastifyInstance, random: Random): Promise<void> {
  const index = new URL('index.html', DIRECTORY)
  if (!existsSync(index)) throw new Error("the console's web assets are missing. Run: npm run build")
  const page = await readFile(index, 'utf8')
  const assets = new Map(await Promise.all((await readdir(new URL('assets/', DIRECTORY))).map(readAsset)))

  app.addHook('onRequest', (_request, reply, done) => {
    reply.headers({
      'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
      'cross-origin-resource-policy': 'same-origin',
      'referrer-policy': 'same-origin',
      'cache-control': 'no-store',
    })
    done()
  })
  app.get<{ Params: { name: string } }>('/assets/:name', UNDOCUMENTED, async ({ params, headers }, reply) => {
    const asset = assets.get(params.name)
    if (asset === undefined) throw new HttpError(404, 'No such file. Reload the page.')
    reply.type(TYPES[extname(params.name)] ?? 'application/octet-stream')
    // A file's name contains the hash of its content.
    reply.headers({ 'cache-control': 'public, max-age=31536000, immutable', vary: 'accept-encoding' })
    if (!/\bgzip\b/.test(String(headers['accept-encoding']))) return asset.plain
    return reply.header('content-encoding', 'gzip').send(asset.compressed)
  })
  // The browser routes every other path.
  app.get('/*', UNDOCUMENTED, async ({ url }, reply) => {
    if (API_PATH.test(url)) throw new HttpError(404, 'No such endpoint.')
    const nonce = random.bytes(16).toString('base64')
    reply.header('content-security-policy', POLICY.replace(NONCE_PLACEHOLDER, nonce))
    return reply.type('text/html; charset=utf-8').send(page.replace(NONCE_PLACEHOLDER, nonce))
  })
}
