import{a as e,c as t,d as n,i as r,m as i,n as a,r as o,s,t as c,v as l,x as u,y as d}from"./wallets.js";import{$n as f,Jt as p,Wn as m,_r as h,pn as g,tr as _,vr as v}from"./app.js";import{n as y}from"./proof.js";import{s as b}from"./quote.js";import{n as x,t as S}from"./scheme.js";import{n as C}from"./wallet.js";var w=new Map([[`bip122`,[`Xverse`,`OKX Wallet`]],[`eip155`,[`MetaMask`,`Phantom`,`OKX Wallet`,`Trust Wallet`,`Coinbase Wallet`]],[`solana`,[`Phantom`,`OKX Wallet`,`Solflare`,`Trust Wallet`]]]);function T(e,t){let{origin:n,host:r,pathname:i,search:a,hash:o}=new URL(e),s=`${i}${a}${o}`,c=encodeURIComponent(n+s),l=encodeURIComponent(n);return[{name:`MetaMask`,url:`https://link.metamask.io/dapp/${r}${s}`},{name:`Phantom`,url:`https://phantom.app/ul/browse/${c}?ref=${l}`},{name:`Xverse`,url:`https://connect.xverse.app/browser?url=${c}`},{name:`OKX Wallet`,url:`https://web3.okx.com/download?deeplink=${encodeURIComponent(`okx://wallet/dapp/url?dappUrl=${c}`)}`},{name:`Solflare`,url:`https://solflare.com/ul/v1/browse/${c}?ref=${l}`},{name:`Trust Wallet`,url:`https://link.trustwallet.com/open_url?coin_id=60&url=${c}`},{name:`Coinbase Wallet`,url:`https://go.cb-w.com/dapp?cb_url=${c}`}].filter(({name:e})=>t===void 0||w.get(t.split(`:`)[0]??``)?.includes(e))}function E(e,t,n){let r=m(e);return C(r,t??x(r),async e=>{let i=await n(e),a=typeof i==`string`?{signature:i}:i,o={...a,signature:a.signature.replace(/\s/g,``)};return t?o:S(r,e,o)})}async function D(e,t){let{proof:n}=await p(e,`/v1/accounts/{id}/proof`,{id:t}),r=y(e.pin.genesis,n);if(r.account!==t)throw new _(`PROOF_INVALID`,`the proof is for a different account`);return r}async function O(e,t,n,i=t=>`${e.assets[t]?.symbol} on ${e.assets[t]?.chain} (${e.assets[t]?.caip2})`){let{account:a,terms:o}=t,s=async(t,n)=>{let{address:o,taproot:s,icrc1:c}=await r(e,{account:a,asset:t,purpose:n}),l=c?`${c}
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

${b(n,t)}
`}var k={eth:[`hot`,`gas`],sol:[`hot`],icp:[`hot`]};function A(n,r,i){let a=g(r,i),c=a===`sol`||a===`icp`?`ed25519`:`ecdsa`,p=(n.rotated??n).keys.find(e=>e.scheme===c);if(!a||!p)return[];let m=f(a),_=new Uint8Array(32),y=n=>{let f=(e=c)=>o(e,p.key,v(p.masterPub),{chain:r,role:n,subaccount:_,counter:0n}).pub;return m?[t(i,f()),s(i,f(`bip340`))]:a===`eth`?[e(f())]:a===`sol`?[u.encode(f())]:[l(d(h(v(`302a300506032b6570032100`),f())),_).address]};return(m?.vaults??k[a]??[]).flatMap(e=>y(e).map(t=>({role:e,address:t})))}async function j(e){let[{chains:t}]=await Promise.all([p(e,`/v1/chains`),n(e).catch(()=>void 0)]),r={...Object.fromEntries(Object.values(e.assets).map(e=>[e.chain,e.caip2])),...e.pin.chains};return Object.entries(r).map(([n,r])=>{let i=(t.find(e=>e.name===n)?.vaults??[]).flatMap(e=>e.taproot?[e.address,e.taproot]:[e.address]),a=A(e.pin,n,r).filter(e=>i.includes(e.address));return{name:n,caip2:r,vaults:a,unverified:a.length<Math.max(i.length,1)}})}export{r as depositAddress,E as paste,D as proof,a as qr,O as receiptFile,i as repin,j as vaultsOf,T as walletLinks,c as watchWallets};