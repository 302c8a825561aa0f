import { expect, it } from 'vitest'
import { shellCommand } from '../../../src/runtime/node/process/invocation.ts'

it.each([
  ['npm start in a checkout', '/app/bin/sluice.js', 'start', 'node bin/sluice.js'],
  ['a global install', '/usr/bin/sluice', undefined, 'sluice'],
  ['npx in a project that depends on it', '/app/node_modules/.bin/sluice', 'exec', 'npx --no-install sluice'],
  ["npx's cache", '/cache/node_modules/.bin/sluice', 'exec', 'node /cache/node_modules/.bin/sluice'],
  ['a path with a blank', '/my tools/sluice.js', undefined, "node '/my tools/sluice.js'"],
])('repeats a start from %s', (_how, script, npmCommand, expected) => {
  const environment = { PATH: '/cache/node_modules/.bin:/usr/bin', npm_command: npmCommand }
  expect(shellCommand(['topic', 'list'], { script, workingDirectory: '/app', environment })).toBe(
    `${expected} topic list`,
  )
})
