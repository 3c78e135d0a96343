import{a as e,c as t,d as n,i as r,m as i,n as a,r as o,s,t as c,v as l,y as u}from"./wallets.js";import{Gn as d,Jt as f,er as p,mn as m,nr as h,vr as g,yr as _}from"./app.js";import{n as v}from"./proof.js";import{s as y}from"./quote.js";import{n as b}from"./base.js";import{r as x,t as S}from"./scheme.js";import{n as C}from"./wallet.js";var w=new Map([[`bip122`,[`Xverse`,`OKX Wallet`]],[`eip155`,[`MetaMask`,`Phantom`,`OKX Wallet`,`Trust Wallet`,`Coinbase Wallet`]],[`solana`,[`Phantom`,`OKX Wallet`,`Solflare`,`Trust Wallet`]]]);function T(e,t){let{origin:n,host:r,pathname:i,search:a,hash:o}=new URL(e),s=`${i}${a}${o}`,c=encodeURIComponent(n+s),l=encodeURIComponent(n);return[{name:`MetaMask`,url:`https://link.metamask.io/dapp/${r}${s}`},{name:`Phantom`,url:`https://phantom.app/ul/browse/${c}?ref=${l}`},{name:`Xverse`,url:`https://connect.xverse.app/browser?url=${c}`},{name:`OKX Wallet`,url:`https://web3.okx.com/download?deeplink=${encodeURIComponent(`okx://wallet/dapp/url?dappUrl=${c}`)}`},{name:`Solflare`,url:`https://solflare.com/ul/v1/browse/${c}?ref=${l}`},{name:`Trust Wallet`,url:`https://link.trustwallet.com/open_url?coin_id=60&url=${c}`},{name:`Coinbase Wallet`,url:`https://go.cb-w.com/dapp?cb_url=${c}`}].filter(({name:e})=>t===void 0||w.get(t.split(`:`)[0]??``)?.includes(e))}function E(e,t,n){let r=d(e);return C(r,t??x(r),async e=>{let i=await n(e),a=typeof i==`string`?{signature:i}:i,o={...a,signature:a.signature.replace(/\s/g,``)};return t?o:S(r,e,o)})}async function D(e,t){let{proof:n}=await f(e,`/v1/accounts/{id}/proof`,{id:t}),r=v(e.pin.genesis,n);if(r.account!==t)throw new h(`PROOF_INVALID`,`the proof is for a different account`);return r}async function O(e,t,n,i=t=>`${e.assets[t]?.symbol} on ${e.assets[t]?.chain} (${e.assets[t]?.caip2})`){let{account:a,terms:o}=t,s=async(t,n)=>{let{address:o,taproot:s,icrc1:c}=await r(e,{account:a,asset:t,purpose:n}),l=c?`${c}
or, from an exchange, to the account ID:
${o}`:s??o;return`send only ${i(t)} to:
${l}`},[c,l]=await Promise.all([s(o.collateralPool,`supply`),s(o.pool,`repay`)]),u=(e=`none`)=>e.slice(e.lastIndexOf(`:`)+1);return`Loan receipt from ${e.grammar.brand}

Loan: ${a}
Cluster: ${e.pin.cluster}
Collateral: ${o.collateral} ${i(o.collateralPool)}
Amount: ${o.amount} ${i(o.pool)}
Maximum network fee: ${o.maxFee} ${i(o.pool)}
Payout address: ${u(o.to)}
Collateral return address: ${u(o.refundTo)}
Overpayment address: ${u(o.overpaymentTo)}

To deposit or top up the collateral, ${c}

To repay, ${l}

Open the link before you send anything. It shows the current amounts and
deposit addresses, which change if the cluster rotates its keys. If your
collateral arrived too late, use the link to have it returned.
Anybody with the link can see the loan, but cannot redirect its coins.

${y(n,t)}
`}var k={eth:[`hot`,`gas`],sol:[`hot`],icp:[`hot`]};function A(n,r,i){let a=m(r,i),c=a===`sol`||a===`icp`?`ed25519`:`ecdsa`,d=(n.rotated??n).keys.find(e=>e.scheme===c);if(!a||!d)return[];let f=p(a),h=new Uint8Array(32),v=n=>{let p=(e=c)=>o(e,d.key,_(d.masterPub),{chain:r,role:n,subaccount:h,counter:0n}).pub;return f?[t(i,p()),s(i,p(`bip340`))]:a===`eth`?[e(p())]:a===`sol`?[b.encode(p())]:[l(u(g(_(`302a300506032b6570032100`),p())),h).address]};return(f?.vaults??k[a]??[]).flatMap(e=>v(e).map(t=>({role:e,address:t})))}async function j(e){let[{chains:t}]=await Promise.all([f(e,`/v1/chains`),n(e).catch(()=>void 0)]),r={...Object.fromEntries(Object.values(e.assets).map(e=>[e.chain,e.caip2])),...e.pin.chains};return Object.entries(r).map(([n,r])=>{let i=(t.find(e=>e.name===n)?.vaults??[]).flatMap(e=>e.taproot?[e.address,e.taproot]:[e.address]),a=A(e.pin,n,r).filter(e=>i.includes(e.address));return{name:n,caip2:r,vaults:a,unverified:a.length<Math.max(i.length,1)}})}export{r as depositAddress,E as paste,D as proof,a as qr,O as receiptFile,i as repin,j as vaultsOf,T as walletLinks,c as watchWallets};