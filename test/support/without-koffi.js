/** Preload with `node --import` to run as if the optional package `koffi` were not installed. */
import { registerHooks } from 'node:module'

registerHooks({
  resolve(specifier, context, nextResolve) {
    if (specifier === 'koffi') throw new Error("Cannot find module 'koffi'")
    return nextResolve(specifier, context)
  },
})
