//! `candidate URL LEASE FILE` wins the election `job` again and again, and notes that in the file,
//! until FILE.end exists. It uses tonic, as the crate etcd-client does, which Debian does not have.

use prost::Message;
use std::{env, fs::File, io::Write, path::Path, thread, time::Duration};
use tonic::{client::Grpc, codec::ProstCodec, transport::Channel, Code, Request};

#[derive(Clone, Message)]
struct Campaign {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(int64, tag = "2")]
    lease: i64,
}

/// The key of the leader stays encoded.
#[derive(Message)]
struct Won {
    #[prost(bytes, tag = "2")]
    leader: Vec<u8>,
}

#[derive(Clone, Message)]
struct Resign {
    #[prost(bytes, tag = "1")]
    leader: Vec<u8>,
}

/// Repeats a call while there is no leader.
async fn call<Response: Message + Default + 'static>(
    client: &mut Grpc<Channel>,
    method: &str,
    request: impl Message + Clone + 'static,
) -> Response {
    loop {
        client.ready().await.unwrap();
        let path = format!("/v3electionpb.Election/{method}").parse().unwrap();
        match client.unary(Request::new(request.clone()), path, ProstCodec::default()).await {
            Ok(response) => return response.into_inner(),
            Err(status) => assert_eq!(status.code(), Code::Unavailable, "{status}"),
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let [_, url, lease, path] = <[String; 4]>::try_from(Vec::from_iter(env::args())).unwrap();
    let mut client = Grpc::new(Channel::from_shared(url).unwrap().connect().await.unwrap());
    let mut file = File::options().append(true).open(&path).unwrap();
    let campaign = Campaign { name: "job".into(), lease: lease.parse().unwrap() };
    while !Path::new(&format!("{path}.end")).exists() {
        let Won { leader } = call(&mut client, "Campaign", campaign.clone()).await;
        file.write_all(b"rust-election\n").unwrap();
        thread::sleep(Duration::from_millis(10));
        file.write_all(b"rust-election\n").unwrap();
        let () = call(&mut client, "Resign", Resign { leader }).await;
    }
}
