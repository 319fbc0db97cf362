//! The shell completions that the packages install.

use std::process::Command;

use anyhow::Result;

#[test]
fn bash_completes_commands_and_options() -> Result<()> {
    let script = r#"source <("$0" completions bash)
        COMP_WORDS=(cambium sta) COMP_CWORD=1; _cambium cambium sta cambium; echo "${COMPREPLY[@]}"
        COMP_WORDS=(cambium start --jo) COMP_CWORD=2; _cambium cambium --jo start; echo "${COMPREPLY[@]}""#;
    let output = Command::new("bash")
        .args(["-c", script])
        .arg(tests::binary()?)
        .output()?;
    assert_eq!(String::from_utf8(output.stdout)?, "start\n--join\n");
    Ok(())
}
