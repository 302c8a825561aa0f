/** What pack-client.js and pack-kafkajs.js share. */
import { execFileSync } from 'node:child_process'
import { copyFileSync, cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { build } from 'rolldown'

const ROOT = resolve(import.meta.dirname, '..')

/** The manifest of the `sluice` package. */
export const sluice = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))

/** Bundles `input` with one of the configs in rolldown.config.js, and returns all of the code. */
export async function bundle(config, input, outputOptions) {
  const { output } = await build({ ...config, input, output: { ...config.output, ...outputOptions } })
  return output.map((file) => (file.type === 'chunk' ? file.code : '')).join('')
}

/** Searches the code for package names, because the bundler does not see the codecs that load through `createRequire`. */
export function usedBy(code, dependencies) {
  const specifiers = [...code.matchAll(/(?:from |import |\()"((?:@[\w.-]+\/)?[\w.-]+)["/]/g)]
  const names = new Set(specifiers.map(([, name]) => name))
  return Object.fromEntries(Object.entries(dependencies).filter(([name]) => names.has(name)))
}

/**
 * Packs the files of tools/NAME-package, the licence, and what `stage` adds to the directory that it receives.
 * `stage` resolves to the manifest. The script's arguments go to `npm pack`.
 */
export async function pack(name, stage) {
  const npm = process.env.npm_execpath
  if (npm === undefined) {
    console.error(`Run this script with \`npm run pack:${name}\`.`)
    process.exit(1)
  }

  const staging = mkdtempSync(join(tmpdir(), `sluice-${name}-`))
  try {
    cpSync(join(ROOT, `tools/${name}-package`), staging, { recursive: true })
    copyFileSync(join(ROOT, 'LICENSE'), join(staging, 'LICENSE'))
    const manifest = await stage(staging)
    writeFileSync(join(staging, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`)

    execFileSync(process.execPath, [npm, 'pack', staging, ...process.argv.slice(2)], { stdio: 'inherit' })
  } finally {
    rmSync(staging, { recursive: true })
  }
}
