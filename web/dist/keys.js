import{a as e,c as t,d as n,i as r,m as i,n as a,r as o,s,t as c,v as l,y as u}from"./wallets.js";import{Ln as d,On as f,Zt as p,jt as m,nr as h,tr as g,zn as _}from"./app.js";import{n as v}from"./proof.js";import{s as y}from"./quote.js";import{n as b}from"./base.js";import{r as x,t as S}from"./scheme.js";import{n as C}from"./wallet.js";function w(e){let{origin:t,host:n,pathname:r,search:i,hash:a}=new URL(e),o=`${r}${i}${a}`,s=encodeURIComponent(t+o),c=encodeURIComponent(t);return[{name:`MetaMask`,url:`https://link.metamask.io/dapp/${n}${o}`},{name:`Phantom`,url:`https://phantom.app/ul/browse/${s}?ref=${c}`},{name:`Xverse`,url:`https://connect.xverse.app/browser?url=${s}`},{name:`OKX Wallet`,url:`https://web3.okx.com/download?deeplink=${encodeURIComponent(`okx://wallet/dapp/url?dappUrl=${s}`)}`},{name:`Solflare`,url:`https://solflare.com/ul/v1/browse/${s}?ref=${c}`},{name:`Trust Wallet`,url:`https://link.trustwallet.com/open_url?coin_id=60&url=${s}`},{name:`Coinbase Wallet`,url:`https://go.cb-w.com/dapp?cb_url=${s}`}]}function T(e,t,n){let r=f(e);return C(r,t??x(r),async e=>{let i=await n(e),a=typeof i==`string`?{signature:i}:i,o={...a,signature:a.signature.replace(/\s/g,``)};return t?o:S(r,e,o)})}async function E(e,t){let{proof:n}=await m(e,`/v1/accounts/{id}/proof`,{id:t}),r=v(e.pin.genesis,n);if(r.account!==t)throw new _(`PROOF_INVALID`,`the proof is for a different account`);return r}async function D(e,t,n,i=t=>`${e.assets[t]?.symbol} on ${e.assets[t]?.chain} (${e.assets[t]?.caip2})`){let{account:a,terms:o}=t,s=async(t,n)=>{let{address:o,taproot:s,icrc1:c}=await r(e,{account:a,asset:t,purpose:n}),l=c?`${c}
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
`}var O={eth:[`hot`,`gas`],sol:[`hot`],icp:[`hot`]};function k(n,r,i){let a=p(r,i),c=a===`sol`||a===`icp`?`ed25519`:`ecdsa`,f=(n.rotated??n).keys.find(e=>e.scheme===c);if(!a||!f)return[];let m=d(a),_=new Uint8Array(32),v=n=>{let d=(e=c)=>o(e,f.key,h(f.masterPub),{chain:r,role:n,subaccount:_,counter:0n}).pub;return m?[t(i,d()),s(i,d(`bip340`))]:a===`eth`?[e(d())]:a===`sol`?[b.encode(d())]:[l(u(g(h(`302a300506032b6570032100`),d())),_).address]};return(m?.vaults??O[a]??[]).flatMap(e=>v(e).map(t=>({role:e,address:t})))}async function A(e){let[{chains:t}]=await Promise.all([m(e,`/v1/chains`),n(e).catch(()=>void 0)]),r={...Object.fromEntries(Object.values(e.assets).map(e=>[e.chain,e.caip2])),...e.pin.chains};return Object.entries(r).map(([n,r])=>{let i=(t.find(e=>e.name===n)?.vaults??[]).flatMap(e=>e.taproot?[e.address,e.taproot]:[e.address]),a=k(e.pin,n,r).filter(e=>i.includes(e.address));return{name:n,caip2:r,vaults:a,unverified:a.length<Math.max(i.length,1)}})}export{r as depositAddress,T as paste,E as proof,a as qr,D as receiptFile,i as repin,A as vaultsOf,w as walletLinks,c as watchWallets};