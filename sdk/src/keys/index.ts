export { type Derived, depositAddress, deriveAddress, type Purpose } from './derive.js'
export { proof } from './fetch-proof.js'
export { type Proven, verifyProof } from './proof.js'
export { repin } from './rotation.js'
